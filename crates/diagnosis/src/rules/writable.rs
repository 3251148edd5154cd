//! The settings that stop uploads. The console refuses them or asks first, and commands warn.

use super::unwritable_reason;
use crate::{
    PolicyUse, Survey, Text, leaders,
    words::text::text,
    words::{format_bytes, format_count},
};
use model::{
    Administrative, ClusterMap, Goals, PolicyName, Quota, Usage, VolumeId, text::shell_word,
};

/// The most buckets that a problem names for one policy.
pub const MAX_NAMED_BUCKETS: usize = 5;

/// Why uploads with a policy fail, if they do. Follows a goal that replaces the policy, and its policy for small objects.
pub fn unwritable_policy(map: &ClusterMap, goals: &Goals, name: &PolicyName) -> Option<String> {
    let policy = map.policy(goals.resolve(name)).ok()?;
    let small = policy.small.iter().filter(|small| goals.allows(map, &small.policy));
    let small = small.filter_map(|small| map.policy(goals.resolve(&small.policy)).ok());
    let mut written = [policy].into_iter().chain(small);
    written.find_map(|policy| unwritable_reason(policy, &map.pool_of(&policy.name)))
}

/// Why a quota leaves no room for an upload, if it leaves none. The text continues the name of a bucket or an account.
pub fn reached_quota(used: Usage, Quota(limit): Quota) -> Option<String> {
    let (holds, allows) = if used.bytes >= limit.bytes {
        (format_bytes(used.bytes), format_bytes(limit.bytes))
    } else if used.objects >= limit.objects {
        (format_count(used.objects, "object"), format_count(limit.objects, "object"))
    } else {
        return None;
    };
    Some(format!("holds {holds}, and its quota is {allows}"))
}

/// The policy in use that can be written now, but not with these volumes locked, and the reason.
pub fn unwritable_after_lock(survey: &Survey, ids: &[VolumeId]) -> Option<String> {
    let mut after = ClusterMap::clone(&survey.map);
    for volume in after.volumes.iter_mut().filter(|volume| ids.contains(&volume.id)) {
        if volume.administrative == Administrative::In {
            volume.administrative = Administrative::Locked;
        }
    }
    let goals = survey.goals();
    let of_buckets = leaders(&survey.nodes).into_values().flat_map(|(_, it)| &it.policies);
    let in_use = [&survey.map.default_policy].into_iter().chain(of_buckets);
    in_use
        .filter(|name| unwritable_policy(&survey.map, &goals, name).is_none())
        .find_map(|name| unwritable_policy(&after, &goals, name))
}

/// The text of [`crate::Finding::PolicyUnwritable`], with the remedy that needs no volume.
pub(crate) fn unwritable_text(uses: Option<&[PolicyUse]>, is_for_small: bool, why: &str) -> Text {
    let subject = match uses {
        _ if is_for_small => "the small-object policy".to_owned(),
        None => "the default policy".to_owned(),
        Some([]) => "a bucket's policy".to_owned(),
        Some(uses) => {
            let named = uses.iter().take(MAX_NAMED_BUCKETS);
            let names = Vec::from_iter(named.map(|it| format!("{}/{}", it.account, it.bucket)));
            let noun = if uses.len() == 1 { "bucket" } else { "buckets" };
            let more = if uses.len() > names.len() { " and more" } else { "" };
            format!("uploads to {noun} {}{more} fail, because policy", names.join(", "))
        }
    };
    let remedy = match uses {
        None => text!(Say "default with ", Run "storage-policy set POLICY --default"),
        Some([]) => text!(Say "with ", Run "bucket set BUCKET -a ACCOUNT --policy POLICY"),
        Some([first, ..]) => {
            let bucket = shell_word(first.bucket.as_str());
            let account = shell_word(first.account.as_str());
            text!(Say "with ", Run "bucket set {bucket} -a {account} --policy POLICY")
        }
    };
    text!(Say "{subject} {why}, or choose another ") + remedy
}
