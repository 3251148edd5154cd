use super::*;
use DocumentKind as Kind;

/// A body for each kind, with every element.
fn body(kind: Kind) -> &'static str {
    match kind {
        Kind::Acl => {
            "<AccessControlPolicy><AccessControlList>
            <Grant><Grantee><URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee>
            <Permission>READ</Permission></Grant>
            <Grant><Grantee><ID>other</ID></Grantee><Permission>WRITE_ACP</Permission></Grant>
            </AccessControlList></AccessControlPolicy>"
        }
        Kind::Policy => {
            r#"{"Statement": {"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}}"#
        }
        Kind::PublicAccess => {
            "<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls>
            </PublicAccessBlockConfiguration>"
        }
        Kind::Ownership => {
            "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership>
            </Rule></OwnershipControls>"
        }
        Kind::Cors => {
            "<CORSConfiguration><CORSRule><ID>i</ID><AllowedOrigin>*</AllowedOrigin>
            <AllowedMethod>GET</AllowedMethod><AllowedHeader>a</AllowedHeader>
            <ExposeHeader>e</ExposeHeader><MaxAgeSeconds>1</MaxAgeSeconds>
            </CORSRule></CORSConfiguration>"
        }
        Kind::Lifecycle => {
            "<LifecycleConfiguration><Rule><ID>a</ID><Status>Enabled</Status>
            <Filter><And><Prefix>p</Prefix><Tag><Key>k</Key><Value>v</Value></Tag>
            <ObjectSizeGreaterThan>1</ObjectSizeGreaterThan>
            <ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter>
            <Expiration><Days>2</Days></Expiration><NoncurrentVersionExpiration>
            <NoncurrentDays>3</NoncurrentDays><NewerNoncurrentVersions>4</NewerNoncurrentVersions>
            </NoncurrentVersionExpiration></Rule>
            <Rule><ID>b</ID><Status>Disabled</Status><Prefix>q</Prefix>
            <Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>
            <AbortIncompleteMultipartUpload><DaysAfterInitiation>5</DaysAfterInitiation>
            </AbortIncompleteMultipartUpload></Rule>
            <Rule><ID>c</ID><Status>Enabled</Status><Filter/>
            <Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>
            </Rule></LifecycleConfiguration>"
        }
        Kind::Website => {
            "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument>
            <ErrorDocument><Key>e</Key></ErrorDocument><RoutingRules><RoutingRule>
            <Condition><KeyPrefixEquals>p</KeyPrefixEquals>
            <HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals></Condition>
            <Redirect><Protocol>https</Protocol><HostName>h.test</HostName>
            <ReplaceKeyPrefixWith>q</ReplaceKeyPrefixWith><HttpRedirectCode>302</HttpRedirectCode>
            </Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>"
        }
        Kind::Notifications => {
            "<NotificationConfiguration><QueueConfiguration><Id>i</Id>
            <Queue>arn:cairn:sqs:::hook</Queue><Event>s3:ObjectCreated:*</Event><Filter><S3Key>
            <FilterRule><Name>prefix</Name><Value>p</Value></FilterRule>
            <FilterRule><Name>suffix</Name><Value>s</Value></FilterRule>
            </S3Key></Filter></QueueConfiguration></NotificationConfiguration>"
        }
        Kind::Encryption => {
            "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
            <SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>
            <BucketKeyEnabled>false</BucketKeyEnabled>
            <BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>
            </Rule></ServerSideEncryptionConfiguration>"
        }
        Kind::Tags => "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>",
    }
}

fn owner() -> AccountName {
    "main".parse().unwrap()
}

fn stored_form(kind: Kind, body: &str) -> Result<String> {
    let bytes = S3BucketConfig::parse(kind, body.as_bytes(), &owner())?.to_stored_form(&owner())?;
    Ok(String::from_utf8(bytes.unwrap()).unwrap())
}

/// Running clusters have stored these bytes. Never change `format1.jsonl`: add a new format instead.
#[test]
fn the_stored_form_is_pinned() {
    let mut lines = include_str!("format1.jsonl").lines();
    for kind in Kind::ALL {
        let pinned = format!("\x01{}", lines.next().unwrap());
        assert_eq!(stored_form(kind, body(kind)).unwrap(), pinned);
        let mut settings = BucketSettings::default();
        assert!(settings.load(kind, Some(pinned.as_bytes())));
        assert_eq!(stored_form(kind, &settings.render(kind, &owner()).unwrap()).unwrap(), pinned);
    }
}

#[test]
fn a_default_kms_key_is_stored_in_format_2() {
    let kind = Kind::Encryption;
    let kms = "aws:kms</SSEAlgorithm><KMSMasterKeyID>alias/k</KMSMasterKeyID>";
    let stored = stored_form(kind, &body(kind).replace("AES256</SSEAlgorithm>", kms)).unwrap();
    let fields = r#""by_default":true,"bucket_key":false,"blocks_customer_keys":true"#;
    assert_eq!(stored, format!("\x02{{{fields},\"kms_key_id\":\"alias/k\"}}"));
    let mut settings = BucketSettings::default();
    assert!(settings.load(kind, Some(stored.as_bytes())));
    assert_eq!(settings.default_kms_key(), Some("k"));
    assert!(settings.render(kind, &owner()).unwrap().contains(kms));
}

#[test]
fn undecodable_configuration_is_never_reported_as_absent() {
    for kind in Kind::ALL {
        let valid = stored_form(kind, body(kind)).unwrap();
        let mut settings = BucketSettings::default();
        let absent = settings.render(kind, &owner());
        for bad in ["", &valid[..valid.len() - 1], &valid.replace('\x01', "\x02")] {
            assert!(!settings.load(kind, Some(bad.as_bytes())));
            assert_eq!(settings.render(kind, &owner()).unwrap_err().code, Code::InternalError);
        }
        assert!(settings.load(kind, None));
        assert_eq!(settings.render(kind, &owner()), absent);
    }
}

#[test]
fn an_unknown_element_is_rejected_wherever_it_is() {
    for kind in [Kind::Acl, Kind::PublicAccess, Kind::Ownership, Kind::Encryption, Kind::Tags] {
        for (at, _) in body(kind).match_indices("</") {
            let mut changed = body(kind).to_owned();
            changed.insert_str(at, "<Odd>1</Odd>");
            assert_eq!(
                stored_form(kind, &changed).map_err(|error| error.code.status().as_u16()),
                Err(400),
                "{changed}"
            );
        }
    }
}

#[test]
fn tags_are_bounded() {
    let tags = tags::from_header("a+b=%C3%A9&c").unwrap();
    assert_eq!((&*tags["a b"], &*tags["c"]), ("é", ""));
    let (key, value) = ("k".repeat(129), format!("k={}", "v".repeat(257)));
    for bad in ["=v", "a&a", "aws:a", "a=%01", "a&b&c&d&e&f&g&h&i&j&k", &key, &value] {
        assert_eq!(tags::from_header(bad).unwrap_err().code, Code::InvalidTag, "{bad}");
    }
}
