//! The policies that every account can attach. The state machine knows their names, so a new one needs a feature level.

macro_rules! allow {
    ($actions:literal, $resource:literal) => {
        concat!(
            r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["#,
            $actions,
            r#"],"Resource":""#,
            $resource,
            r#""}]}"#
        )
    };
}

/// The name and the text of each built-in policy: four of AWS, then three of MinIO, where `s3:GetObject` also
/// covers versions.
pub const BUILT_IN_POLICIES: [(&str, &str); 7] = [
    ("AmazonS3FullAccess", allow!(r#""s3:*""#, "*")),
    ("AmazonS3ReadOnlyAccess", allow!(r#""s3:Get*","s3:List*""#, "*")),
    ("IAMFullAccess", allow!(r#""iam:*""#, "*")),
    ("IAMReadOnlyAccess", allow!(r#""iam:Get*","iam:List*""#, "*")),
    (
        "readonly",
        allow!(r#""s3:GetBucketLocation","s3:GetObject","s3:GetObjectVersion""#, "arn:aws:s3:::*"),
    ),
    ("readwrite", allow!(r#""s3:*""#, "arn:aws:s3:::*")),
    ("writeonly", allow!(r#""s3:PutObject""#, "arn:aws:s3:::*")),
];

/// The text of a built-in policy.
pub fn built_in_policy(name: &str) -> Option<&'static str> {
    BUILT_IN_POLICIES.iter().find(|(known, _)| *known == name).map(|(_, document)| *document)
}
