"""Native links, snapshots and appends that meet encryption."""


def test_default_encryption_says_why_it_rejects_a_link_or_an_append(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="plain", Body=b"data")
    rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]
    main.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})
    for command in (f"link {bucket} plain {bucket} link", f"put {bucket} plain - --append"):
        error = store.cairn("object", *command.split(), "-a", "main", code=2, input=b"more")
        assert b"A link or an append cannot encrypt" in b" ".join(error.split())


def test_encrypted_objects_in_another_account(store, tmp_path):
    def cairn(command, *more, code=0):
        return b" ".join(store.cairn(*command.split(), *more, code=code, input=b"data").split())

    heir, credentials = store.user("heir:admin"), tmp_path / "credentials.toml"
    cairn("user create heir:native --role admin --out", credentials)
    cairn("account create giver")
    cairn("kms create giver:k")
    cairn("object put --create-bucket given kms - --kms-key k -a giver")
    for command in ("bucket snapshot given unfinished", "object link --create-bucket given kms inherited kms"):
        assert b"upload it again" in cairn(f"{command} -a giver --to-account heir", code=2)

    cairn("object put given a - --encrypt -a giver")
    cairn("object link --create-bucket given a inherited a -a giver --to-account heir")
    link = "object link inherited a inherited b -a heir --credentials"
    assert b"onto itself" in cairn(link, credentials, code=4)
    heir.s3.copy_object(Bucket="inherited", Key="a", CopySource="inherited/a", ServerSideEncryption="AES256")
    cairn(link, credentials)
    assert heir.read("inherited", "b") == b"data"
