//! The tabs of the navigation bar, and the pages under the tab Health.

use client::admin::Role;

/// The sections in the navigation bar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Section {
    Health,
    Files,
    Activity,
    Space,
    Volumes,
    Redundancy,
    Work,
    Access,
    Cluster,
    None,
}

impl Section {
    fn label(self) -> &'static str {
        match self {
            Self::Health => "Health",
            Self::Files => "Files",
            Self::Activity => "Activity",
            Self::Space => "Space",
            Self::Volumes => "Volumes",
            Self::Redundancy => "Redundancy",
            Self::Work => "Work",
            Self::Access => "Access",
            Self::Cluster => "Cluster",
            Self::None => "None",
        }
    }
}

/// The pages under the tab Health.
const HEALTH_PAGES: [Section; 5] =
    [Section::Health, Section::Volumes, Section::Redundancy, Section::Work, Section::Cluster];

/// A link in a row of tabs.
pub struct Tab {
    pub label: String,
    pub link: String,
    pub is_current: bool,
}

impl Tab {
    fn new(section: Section, is_current: bool) -> Self {
        let label = section.label().to_owned();
        Self { link: label.to_lowercase(), label, is_current }
    }
}

/// The tabs that a role sees on a page of `current`.
pub fn tabs(role: Option<Role>, current: Section) -> Vec<Tab> {
    use Section::{Access, Activity, Files, Health, Space};
    let sections: &[Section] = match role {
        Some(Role::Operator) => &[Files, Access, Health, Activity, Space],
        Some(Role::Viewer) => &[Health, Activity, Space],
        Some(Role::Reseller | Role::Admin) => &[Files, Access, Activity, Space],
        Some(_) => &[Files, Access],
        None => &[],
    };
    let current = if HEALTH_PAGES.contains(&current) { Health } else { current };
    sections.iter().map(|&section| Tab::new(section, section == current)).collect()
}

/// The second row of tabs; empty outside Health.
pub fn subtabs(current: Section) -> Vec<Tab> {
    if !HEALTH_PAGES.contains(&current) {
        return Vec::new();
    }
    let mut tabs = Vec::from(HEALTH_PAGES.map(|section| Tab::new(section, section == current)));
    "Overview".clone_into(&mut tabs[0].label);
    tabs
}
