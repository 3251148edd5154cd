//! The paragraphs that `--help` adds to the text of `-h`. They are here because `clap` can only replace that text.

/// Each paragraph, after the commands that show it.
const DETAILS: &[(&[&str], &str)] = &[
    (
        &["cairn secret change"],
        "To rotate the secret with one full restart, run `cairn secret new NEW` and `cairn secret change OLD \
         NEW`, restart all daemons together with NEW, and run `cairn secret change --done`.",
    ),
    (
        &["cairn recovery claim"],
        "With --json, `objects` counts the copies that are readable, and `incomplete` the uploads of which \
         something is missing. `sealed` lists unverified copies under SSE-C or a Vault key (read them through \
         S3), `encrypted` the objects whose key is lost, and `stand_in_keys` the disabled KMS keys that were \
         created. The new bucket denies the copies to everybody whom a restored policy denies any read.",
    ),
    (
        &["cairn replication status"],
        "A job is `starting` while it connects, and `comparing` while it finds what the target lacks. It is \
         `behind` if objects are queued or no gateway runs it, `fenced` if the other site takes the writes, \
         and else `current`. A `failing` job retries the target or \
         some objects, and a `paused` job waits for your decision. A replica is `waiting` until its source's \
         first contact, and then `receiving`.",
    ),
    (
        &["cairn object set", "cairn object unset", "cairn object link"],
        "The `swift:` properties, which locate the data of a large object or symlink, are kept unless you \
         name one of them.",
    ),
    (
        &["cairn object purge"],
        "The current version is kept in addition to the newest ones, even if it is an older, restored \
         version.",
    ),
    (
        &["cairn apply"],
        "Bad input changes nothing: the errors are listed with file and line, and the exit code is 2. With \
         --json each change is one line (action, kind, name, detail, origin, needs_confirmation), and no \
         output means no changes. A bucket's Deny binds operators too, but not --secret-file. A replication \
         target is not contacted: check it with `cairn replication status`.",
    ),
    (
        &["cairn iam check"],
        "Resellers may ask about every account, and so may, in its own account, a user who is allowed \
         iam:SimulatePrincipalPolicy. If you may not read the object, the answer ignores its tags, owner, ACL \
         and KMS key, and says so (`incomplete` with --json). A KMS key is checked without a call to Vault. \
         For Swift, the user has logged in with TempAuth.",
    ),
    (
        &["cairn key create"],
        "A key that a user created under an ID that `cairn apply` declares is deleted. The ID of a deleted \
         key stays reserved for operators, and for a user who deleted that key itself.",
    ),
    (
        &["cairn"],
        "With --json, {\"warning\":{\"message\":..}} can also appear on standard error, if a part of the \
         cluster did not respond.",
    ),
    (
        &["cairn object put"],
        "An encrypted object cannot be appended to or truncated. Objects with SSE-C, or with a key in Vault, \
         need an S3 client. With -r, an encrypted object is compared by size and time only, so --checksum \
         transfers it again. --encrypt and --kms-key also replace unchanged objects that are not encrypted, \
         and --kms-key those under another key.",
    ),
    (
        &["cairn import"],
        "--json lists up to 10,000 differences for each bucket. After --finish, a run only reads the finished \
         buckets, and fails if the source has changed. Large listings that are out of order are sorted in \
         TMPDIR. An expired key or token is read again from its file for up to a minute, and SlowDown is \
         waited out for five minutes. From SeaweedFS, --finish needs --accept for the names that its listing \
         of versions omits.",
    ),
];

/// Adds the paragraphs to the command at `path`, and to all its subcommands.
pub(super) fn with_details(mut command: clap::Command, path: &str) -> clap::Command {
    if let Some((_, details)) = DETAILS.iter().find(|(paths, _)| paths.contains(&path)) {
        let short = command.get_after_help().map(|text| format!("{text}\n\n")).unwrap_or_default();
        command = command.after_long_help(short + details);
    }
    command.mut_subcommands(|subcommand| {
        let path = format!("{path} {}", subcommand.get_name());
        with_details(subcommand, &path)
    })
}
