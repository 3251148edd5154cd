use super::*;

fn route_request(host: &str, line: &str) -> Result<S3Route> {
    let (method, target) = line.split_once(' ').unwrap();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let domains = ["example.com", "s3.example.com", "minio.localhost"].map(str::to_owned);
    route(&method.parse().unwrap(), host, path, &Query::parse(query)?, &HeaderMap::new(), &domains)
}

#[test]
fn requests_find_their_operations_and_actions() {
    for (line, name, action) in [
        ("GET /", "ListBuckets", "s3:ListAllMyBuckets"),
        ("HEAD /", "ListBuckets", "s3:ListAllMyBuckets"),
        ("GET /abc/?location", "GetBucketLocation", "s3:GetBucketLocation"),
        ("GET /abc?list-type=2&prefix=acl", "ListObjectsV2", "s3:ListBucket"),
        ("DELETE /abc?cors", "DeleteBucketCors", "s3:PutBucketCORS"),
        ("DELETE /abc?policy", "DeleteBucketPolicy", "s3:DeleteBucketPolicy"),
        ("POST /My%20Files?cairn-replica", "Replica", "s3:ReplicateObject"),
        ("POST /abc", "PostObject", "s3:PutObject"),
        ("PUT /abc/k?x-id=PutObject", "PutObject", "s3:PutObject"),
        ("PUT /abc/k?X-Amz-Signature=1&x-amz-copy-source=a/b", "CopyObject", "s3:PutObject"),
        ("PUT /abc/k?renameObject", "RenameObject", "s3:PutObject"),
        ("PUT /abc/k?uploadId=1&partNumber=1", "UploadPart", "s3:PutObject"),
        ("HEAD /abc/k?versionId=1", "HeadObject", "s3:GetObjectVersion"),
        ("GET /abc/k?retention&versionId=1", "GetObjectRetention", "s3:GetObjectRetention"),
    ] {
        let operation = route_request("localhost", line).unwrap().operation;
        let with_version = line.contains("versionId");
        assert_eq!(
            (operation.name(), operation.action(with_version).name()),
            (name, action),
            "{line}"
        );
    }
}

#[test]
fn no_sub_resource_falls_through_to_the_object_or_bucket() {
    for (line, code) in [
        ("PUT /abc?renameObject", Code::MethodNotAllowed),
        ("DELETE /abc/k?renameObject", Code::MethodNotAllowed),
        ("PUT /abc/k?renameObject&versionId=1", Code::InvalidArgument),
        ("PUT /abc/k?encryption", Code::NotImplemented),
        ("DELETE /abc?metadataTable", Code::NotImplemented),
        ("GET /abc/?events=a&events=b&ping=10", Code::NotImplemented),
        ("GET /?events=a", Code::NotImplemented),
        ("DELETE /abc?minio-inventory&id=a", Code::NotImplemented),
        ("GET /abc/k?lambdaArn=a", Code::NotImplemented),
        ("DELETE /abc?versioning", Code::MethodNotAllowed),
        ("DELETE /abc?uploadId=1", Code::MethodNotAllowed),
        ("DELETE /abc/k?acl", Code::MethodNotAllowed),
        ("PUT /abc/k?policy", Code::MethodNotAllowed),
        ("PUT /abc/k?partNumber=1", Code::InvalidArgument),
        ("GET /abc?acl&policy", Code::InvalidArgument),
    ] {
        assert_eq!(route_request("localhost", line).unwrap_err().code, code, "{line}");
    }
}

#[test]
fn headers_of_unsupported_features_are_rejected() {
    use Operation::*;
    for (operation, line, is_rejected) in [
        (CopyObject, "x-amz-object-lock-event-hold:ON", true),
        (CopyObject, "x-amz-object-lock-legal-hold:ON", false),
        (CopyObject, "x-amz-copy-source-range:bytes=0-1", true),
        (PutObjectRetention, "x-amz-object-lock-legal-hold:ON", true),
        (CreateBucket, "x-amz-object-lock-mode:COMPLIANCE", true),
        (DeleteObject, "x-amz-mfa:device 123456", true),
        (PutObject, "x-amz-rename-source:/abc/k", true),
        (DeleteObjects, "if-unmodified-since:Fri, 15 Jan 2027 08:00:00 GMT", true),
        (DeleteObjects, "if-match:*", true),
        (DeleteObjects, "x-amz-if-match-size:1", true),
        (PutObjectTagging, "if-match:*", true),
        (DeleteObject, "if-match:*", false),
        (DeleteObject, "x-minio-force-delete:true", true),
        (DeleteObject, "x-minio-force-delete:false", false),
        (PutObject, "x-amz-meta-snowball-auto-extract:true", true),
        (ListObjectsV2, "x-minio-extract:true", true),
    ] {
        let outcome = check_headers(operation, &crate::body::tests::headers(&[line]));
        let expected = is_rejected.then_some(Code::NotImplemented);
        assert_eq!(outcome.err().map(|error| error.code), expected, "{operation:?} {line}");
    }
}

#[test]
fn repeated_lock_and_tagging_headers_are_rejected() {
    for lines in [
        ["x-amz-object-lock-legal-hold:OFF", "x-amz-object-lock-legal-hold:ON"],
        ["x-amz-tagging:", "x-amz-tagging:a&b=1"],
    ] {
        let outcome = check_headers(Operation::PutObject, &crate::body::tests::headers(&lines));
        assert_eq!(outcome.unwrap_err().code, Code::InvalidArgument, "{lines:?}");
    }
}

#[test]
fn buckets_and_keys_are_parsed_from_hosts_and_paths() {
    for (host, path, bucket, key) in [
        ("[::1]:9000", "/abc//a/../b+%2525", "abc", "/a/../b+%25"),
        ("s3.example.com", "/abc/k", "abc", "k"),
        ("notexample.com", "/abc/k", "abc", "k"),
        ("a.b.localhost:9000", "/abc/k", "a.b", "abc/k"),
        ("s3.localhost:9000", "/abc/k", "abc", "k"),
        ("minio.localhost:9000", "/abc/k", "abc", "k"),
        ("A.b.S3.example.com.:9000", "/abc/k", "a.b", "abc/k"),
    ] {
        let route = route_request(host, &format!("GET {path}")).unwrap();
        assert_eq!((route.bucket.unwrap().as_str(), route.key.unwrap().as_str()), (bucket, key));
        assert_eq!(route.virtual_host, bucket == "a.b");
    }
}

#[test]
fn bad_names_are_rejected() {
    let code = |path: &str| route_request("localhost", &format!("GET /{path}")).unwrap_err().code;
    for name in ["", "ab", "Abc", "a_b", "ab-", "a..b", "a.-b", "10.0.0.1", "a--x-s3", "xn--a"] {
        assert_eq!(code(&format!("{name}/k")), Code::InvalidBucketName, "{name}");
    }
    assert_eq!(code(&format!("abc/{}", "k".repeat(1025))), Code::KeyTooLongError);
    assert_eq!(code("abc/%ff"), Code::InvalidURI);
    assert_eq!(code("abc/%00"), Code::InvalidArgument);
}
