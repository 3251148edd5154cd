//! Describes, for the audit log, the values that requests set in the cluster: volumes, policies, workers and members.

use super::Changes;
use crate::service::auth::match_message;
use proto::v1::{self, change_sets_request::Change, mark_volume_request::Mark};
use std::any::Any;

impl Changes {
    pub(super) fn add_for_cluster(&mut self, request: &dyn Any) {
        match_message!(request as m {
            SetVolumeRequest => {
                let state = m.administrative().as_str_name().trim_start_matches("ADMINISTRATIVE_");
                self.add(state.to_ascii_lowercase());
                self.add_if(m.force, "force");
            },
            MarkVolumeRequest => match m.mark {
                Some(Mark::PauseSeconds(seconds)) => self.add(format!("pause {seconds} s")),
                Some(Mark::AllowGarbage(_)) => self.add("allow garbage".to_owned()),
                None => {}
            },
            SetPolicyRequest => self.add_policy(m.policy.as_ref(), m.make_default),
            SetPolicyClassRequest => {
                if let Some(set) = &m.policy {
                    self.add_policy(set.policy.as_ref(), set.make_default);
                }
                self.set("class", m.class.as_ref());
            },
            SetGoalRequest => {
                if let Some(goal) = &m.goal {
                    self.add(format!("host failures {}, disk failures {}", goal.hosts, goal.disks));
                    self.add_each("replaces", &goal.replaces);
                }
                self.add_policy(m.policy.as_ref(), m.make_default);
                self.add_each("class", &m.class);
            },
            SetWorkerRequest => {
                self.add_each("pause", m.pause_seconds.map(|seconds| format!("{seconds} s")));
                if let Some(rate) = &m.rate {
                    self.set("rate", rate.value);
                }
                if let Some(period) = &m.period_seconds {
                    self.set("period", period.value.map(|seconds| format!("{seconds} s")));
                }
                self.add_if(m.run, "run");
            },
            RaiseLevelRequest => {
                self.add(format!("partition {}, level {}", m.partition, m.level));
                self.add_if(m.check_only, "check only");
            },
            ChangeMembersRequest => self.add(String::from(if m.replace { "replace" } else { "remove" })),
            ChangeSetsRequest => {
                if let Some(change) = m.change {
                    self.add(describe_set_change(change));
                }
                self.add_if(m.plan, "dry run");
            },
            CreateTokenRequest => self.add(format!("valid for {} s", m.seconds)),
            DropLostRequest => {
                self.add(format!("partition {}", m.partition));
                self.add_if(m.force, "force");
            },
            FinishRecoveryRequest => {
                self.add(format!("partition {}", m.partition));
                self.add_if(m.force, "force");
                self.add_if(m.dry, "dry run");
            },
            _ => {},
        });
    }

    fn add_policy(&mut self, policy: Option<&v1::Policy>, make_default: bool) {
        if let Some(policy) = policy {
            self.add(format!("method {}", policy.chunk_method));
            if let (Some(bytes), Some(small)) = (policy.small_bytes, &policy.small_policy) {
                self.add(format!("{small} up to {bytes} bytes"));
            }
        }
        self.add_if(make_default, "default");
    }
}

fn describe_set_change(change: Change) -> String {
    match change {
        Change::Drain(set) => format!("drain set {set}"),
        Change::Keep(set) => format!("cancel the drain of set {set}"),
        Change::Remove(set) => format!("remove set {set}"),
        Change::Relocate(order) => {
            format!("move partition {} to set {}", order.partition, order.to)
        }
        Change::Rate(bytes_per_second) => format!("rate {bytes_per_second}"),
        Change::Paused(true) => "pause balancing".to_owned(),
        Change::Paused(false) => "resume balancing".to_owned(),
    }
}
