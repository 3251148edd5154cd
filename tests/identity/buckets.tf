# A locked bucket and a website, with each setting that Cairn supports. Uses the provider of iam.tf.

resource "aws_s3_bucket" "books" {
  bucket              = "books"
  object_lock_enabled = true
  force_destroy       = true
}

resource "aws_s3_bucket_versioning" "books" {
  bucket = aws_s3_bucket.books.id
  versioning_configuration {
    status     = "Enabled"
    mfa_delete = "Disabled"
  }
}

resource "aws_s3_bucket_object_lock_configuration" "books" {
  bucket = aws_s3_bucket_versioning.books.bucket
  rule {
    default_retention {
      mode = "GOVERNANCE"
      days = length(var.team)
    }
  }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "books" {
  bucket = aws_s3_bucket.books.id
  rule {
    apply_server_side_encryption_by_default { sse_algorithm = "AES256" }
  }
}

resource "aws_s3_bucket_public_access_block" "books" {
  bucket                  = aws_s3_bucket.books.id
  block_public_acls       = true
  ignore_public_acls      = true
  block_public_policy     = var.team == "blue"
  restrict_public_buckets = var.team == "blue"
}

resource "aws_s3_bucket_request_payment_configuration" "books" {
  bucket = aws_s3_bucket.books.id
  payer  = "BucketOwner"
}

resource "aws_s3_bucket_lifecycle_configuration" "books" {
  bucket = aws_s3_bucket_versioning.books.bucket
  rule {
    id     = "old"
    status = "Enabled"
    filter {
      and {
        prefix                   = "drafts/"
        object_size_greater_than = 10
        tags                     = { kind = "draft" }
      }
    }
    expiration { days = 90 }
    noncurrent_version_expiration {
      noncurrent_days           = 30
      newer_noncurrent_versions = 2
    }
  }
  rule {
    id     = "leftovers"
    status = "Enabled"
    filter {}
    expiration { expired_object_delete_marker = true }
    abort_incomplete_multipart_upload { days_after_initiation = 2 }
  }
}

resource "aws_s3_object" "ledger" {
  bucket                        = aws_s3_bucket_object_lock_configuration.books.bucket
  key                           = "ledger"
  content                       = var.team
  object_lock_legal_hold_status = "ON"
  force_destroy                 = true

  # The bucket's default retention sets these.
  lifecycle { ignore_changes = [object_lock_mode, object_lock_retain_until_date] }
}

resource "aws_s3_bucket" "site" {
  bucket = "site"
}

resource "aws_s3_bucket_ownership_controls" "site" {
  bucket = aws_s3_bucket.site.id
  rule { object_ownership = "BucketOwnerPreferred" }
}

resource "aws_s3_bucket_public_access_block" "site" {
  bucket = aws_s3_bucket_ownership_controls.site.bucket
}

resource "aws_s3_bucket_acl" "site" {
  bucket = aws_s3_bucket_public_access_block.site.bucket
  acl    = "public-read"
}

resource "aws_s3_bucket_cors_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  cors_rule {
    allowed_methods = ["PUT", "GET"]
    allowed_origins = ["https://${var.team}.test"]
    allowed_headers = ["X-Team", "*"]
    expose_headers  = ["ETag"]
    max_age_seconds = 60
  }
}

resource "aws_s3_bucket_website_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  index_document { suffix = "index.html" }
  error_document { key = "${var.team}.html" }
  routing_rule {
    condition { key_prefix_equals = "old/" }
    redirect { replace_key_prefix_with = "new/" }
  }
}

resource "aws_s3_object" "index" {
  bucket           = aws_s3_bucket_acl.site.bucket
  key              = "index.html"
  content          = "<p>${var.team}</p>"
  acl              = "public-read"
  content_type     = "text/html; charset=utf-8"
  cache_control    = "max-age=60"
  content_language = "en"
  website_redirect = "/${var.team}.html"
  storage_class    = "STANDARD"
  metadata         = { team = var.team }
}
