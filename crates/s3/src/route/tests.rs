use super::*;

fn routed(host: &str, line: &str) -> Result<Route> {
    let (method, target) = line.split_once(' ').unwrap();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let domains = ["example.com".to_owned(), "s3.example.com".to_owned()];
    route(&method.parse().unwrap(), host, path, &Query::parse(query)?, &HeaderMap::new(), &domains)
}

#[test]
fn requests_find_their_operations_and_actions() {
    for (line, name, action) in [
        ("GET /", "ListBuckets", "s3:ListAllMyBuckets"),
        ("GET /abc/?location", "GetBucketLocation", "s3:GetBucketLocation"),
        ("GET /abc?list-type=2&prefix=acl", "ListObjectsV2", "s3:ListBucket"),
        ("DELETE /abc?cors", "DeleteBucketCors", "s3:PutBucketCORS"),
        ("DELETE /abc?policy", "DeleteBucketPolicy", "s3:DeleteBucketPolicy"),
        ("POST /abc", "PostObject", "s3:PutObject"),
        ("PUT /abc/k?x-id=PutObject", "PutObject", "s3:PutObject"),
        ("PUT /abc/k?X-Amz-Signature=1&x-amz-copy-source=a/b", "CopyObject", "s3:PutObject"),
        ("PUT /abc/k?uploadId=1&partNumber=1", "UploadPart", "s3:PutObject"),
        ("HEAD /abc/k?versionId=1", "HeadObject", "s3:GetObjectVersion"),
        ("GET /abc/k?retention&versionId=1", "GetObjectRetention", "s3:GetObjectRetention"),
    ] {
        let operation = routed("localhost", line).unwrap().operation;
        let with_version = line.contains("versionId");
        assert_eq!((operation.name(), operation.action(with_version)), (name, action), "{line}");
    }
}

#[test]
fn no_sub_resource_falls_through_to_the_object_or_bucket() {
    for (line, code) in [
        ("PUT /abc/k?renameObject", Code::NotImplemented),
        ("PUT /abc/k?encryption", Code::NotImplemented),
        ("DELETE /abc?metadataTable", Code::NotImplemented),
        ("DELETE /abc?versioning", Code::MethodNotAllowed),
        ("DELETE /abc?uploadId=1", Code::MethodNotAllowed),
        ("DELETE /abc/k?acl", Code::MethodNotAllowed),
        ("PUT /abc/k?policy", Code::MethodNotAllowed),
        ("PUT /abc/k?partNumber=1", Code::InvalidArgument),
        ("GET /abc?acl&policy", Code::InvalidArgument),
    ] {
        assert_eq!(routed("localhost", line).unwrap_err().code, code, "{line}");
    }
}

#[test]
fn hosts_and_paths_name_buckets_and_keys() {
    for (host, path, bucket, key) in [
        ("[::1]:9000", "/abc//a/../b+%2525", "abc", "/a/../b+%25"),
        ("s3.example.com", "/abc/k", "abc", "k"),
        ("notexample.com", "/abc/k", "abc", "k"),
        ("A.b.S3.example.com.:9000", "/abc/k", "a.b", "abc/k"),
    ] {
        let route = routed(host, &format!("GET {path}")).unwrap();
        assert_eq!((route.bucket.unwrap().as_str(), route.key.unwrap().as_str()), (bucket, key));
        assert_eq!(route.virtual_host, bucket == "a.b");
    }
}

#[test]
fn bad_names_are_refused() {
    let code = |path: &str| routed("localhost", &format!("GET /{path}")).unwrap_err().code;
    for name in ["", "ab", "Abc", "a_b", "ab-", "a..b", "a.-b", "10.0.0.1", "a--x-s3", "xn--a"] {
        assert_eq!(code(&format!("{name}/k")), Code::InvalidBucketName, "{name}");
    }
    assert_eq!(code(&format!("abc/{}", "k".repeat(1025))), Code::KeyTooLongError);
    assert_eq!(code("abc/%ff"), Code::InvalidURI);
    assert_eq!(code("abc/%00"), Code::InvalidArgument);
}
