variable "endpoint" { type = string }

# Changing this value updates most resources in place.
variable "team" { type = string }

provider "aws" {
  region                  = "us-east-1"
  s3_use_path_style       = true
  skip_metadata_api_check = true
  max_retries             = 1

  # Tests both set-ups of the manual.
  skip_credentials_validation = var.team == "red"
  skip_requesting_account_id  = var.team == "red"

  endpoints {
    iam       = var.endpoint
    s3        = var.endpoint
    s3control = var.endpoint
    sts       = var.endpoint
  }
  default_tags {
    tags = { (var.team) = "owner" }
  }
}

resource "aws_s3_bucket" "logs" {
  bucket        = "logs"
  force_destroy = true
}

resource "aws_s3_bucket_versioning" "logs" {
  bucket = aws_s3_bucket.logs.id
  versioning_configuration { status = "Enabled" }
}

resource "aws_s3_bucket_policy" "logs" {
  bucket = aws_s3_bucket.logs.id
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal = { AWS = aws_iam_role.analyst.arn }, Action = "s3:ListBucket", Resource = aws_s3_bucket.logs.arn }]
  })
}

data "aws_iam_policy_document" "write" {
  statement {
    actions   = ["s3:PutObject"]
    resources = ["${aws_s3_bucket.logs.arn}/${var.team}/*"]
  }
}

data "aws_iam_policy_document" "keep" {
  statement {
    effect    = "Deny"
    actions   = ["s3:DeleteObject"]
    resources = ["${aws_s3_bucket.logs.arn}/${var.team}/*"]
  }
}

data "aws_iam_policy" "read" { name = "AmazonS3ReadOnlyAccess" }

resource "aws_iam_policy" "write" {
  name        = "write-logs"
  path        = "/apps/"
  description = "Writes <logs> & nothing else"
  policy      = data.aws_iam_policy_document.write.json
}

resource "aws_iam_user" "loki" {
  name          = "loki"
  path          = "/${var.team}/"
  force_destroy = true
}

resource "aws_iam_access_key" "loki" { user = aws_iam_user.loki.name }

resource "aws_iam_user_login_profile" "loki" { user = aws_iam_user.loki.name }

resource "aws_iam_user_policy" "keep" {
  user   = aws_iam_user.loki.name
  policy = data.aws_iam_policy_document.keep.json
}

resource "aws_iam_user_policy_attachment" "read" {
  user       = aws_iam_user.loki.name
  policy_arn = data.aws_iam_policy.read.arn
}

resource "aws_iam_group" "loggers" {
  name = "loggers"
  path = "/${var.team}/"
}

resource "aws_iam_user_group_membership" "loki" {
  user   = aws_iam_user.loki.name
  groups = [aws_iam_group.loggers.name]
}

resource "aws_iam_group_policy" "keep" {
  group  = aws_iam_group.loggers.name
  policy = data.aws_iam_policy_document.keep.json
}

resource "aws_iam_group_policy_attachment" "write" {
  group      = aws_iam_group.loggers.name
  policy_arn = aws_iam_policy.write.arn
}

resource "aws_iam_openid_connect_provider" "sso" {
  url            = "https://sso.test/realm"
  client_id_list = [var.team]
}

resource "aws_iam_role" "analyst" {
  name                 = "analyst"
  description          = "Analysts of ${var.team}"
  max_session_duration = 3600 * length(var.team)
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRoleWithWebIdentity"
      Principal = { Federated = aws_iam_openid_connect_provider.sso.arn }
      Condition = { StringEquals = { "sso.test/realm:aud" = var.team } }
    }]
  })
}

resource "aws_iam_role_policy" "keep" {
  role   = aws_iam_role.analyst.name
  policy = data.aws_iam_policy_document.keep.json
}

resource "aws_iam_role_policy_attachment" "read" {
  role       = aws_iam_role.analyst.name
  policy_arn = data.aws_iam_policy.read.arn
}

output "key" {
  value     = [aws_iam_access_key.loki.id, aws_iam_access_key.loki.secret]
  sensitive = true
}
