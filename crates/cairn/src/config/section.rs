//! How a setting is declared once, for the command line, the environment and the settings file.

use clap::{Arg, builder::BoolishValueParser};
use std::{convert::Infallible, fmt::Display};

/// Declares a section of the settings file together with its flags.
///
/// The first struct is the section, which serde reads; its own fields are the keys that have no flag.
/// Each further struct is a group of flags, which clap reads. There is more than one group where daemons
/// accept different flags of the section. Every field of a group also becomes a key of the section, and
/// `flags.over(section)` merges the two.
macro_rules! section {
    (
        $(#[$section_attribute:meta])*
        pub struct $section:ident {
            $($file_key:ident: $file_type:ty,)*
        }
        $(
            $(#[$flags_attribute:meta])*
            pub struct $flags:ident {
                $($(#[$attribute:meta])* $key:ident: $type:ty,)+
            }
        )+
    ) => {
        $(#[$section_attribute])*
        #[derive(Debug, Clone, Default, PartialEq, serde::Deserialize)]
        #[serde(deny_unknown_fields, default)]
        pub struct $section {
            $($(pub $key: $type,)+)+
            $(pub $file_key: $file_type,)*
        }

        impl $section {
            /// The keys that have a flag, each with its flag. A hidden flag has no effect any more, and is left out.
            pub fn flags() -> Vec<(&'static str, clap::Arg)> {
                let command = clap::Command::new("");
                $(let command = <$flags as clap::Args>::augment_args(command);)+
                let keys = [$($(stringify!($key),)+)+];
                let flags = keys.into_iter().zip(command.get_arguments().cloned());
                flags.filter(|(_, flag)| !flag.is_hide_set()).collect()
            }
        }

        $(
            #[derive(Debug, Clone, Default, clap::Args)]
            $(#[$flags_attribute])*
            pub struct $flags {
                $($(#[$attribute])* pub $key: $type,)+
            }

            impl $flags {
                /// Overrides the file's values with the flags and variables that are set.
                pub fn over(self, mut section: $section) -> $section {
                    $(if $crate::config::section::Setting::is_set(&self.$key) {
                        section.$key = self.$key;
                    })+
                    section
                }
            }
        )+
    };
}
pub(super) use section;

/// The type of a setting: `Option` or `Vec`. A list given in flags replaces the file's list, and is not merged with it.
pub trait Setting {
    fn is_set(&self) -> bool;
}

impl<T> Setting for Option<T> {
    fn is_set(&self) -> bool {
        self.is_some()
    }
}

impl<T> Setting for Vec<T> {
    fn is_set(&self) -> bool {
        !self.is_empty()
    }
}

/// Additional options for `#[arg(..)]`, where clap calls any method of [`Arg`] by its name.
pub trait ArgExt {
    /// Reads an environment variable if the flag is absent. The help does not show its value.
    fn variable(self, name: &'static str) -> Self;
    /// Shows a default in the help. Unlike clap's `default_value`, it does not override the file.
    fn help_default(self, default: impl Display) -> Self;
    /// Accepts a comma-separated list of strings, with or without spaces.
    fn list(self) -> Self;
    /// Makes a switch: the flag alone means true, and `1`, `on` and `yes` count as true, in any case.
    fn switch(self) -> Self;
}

impl ArgExt for Arg {
    fn variable(self, name: &'static str) -> Self {
        self.env(name).hide_env_values(true)
    }

    fn help_default(self, default: impl Display) -> Self {
        let help = self.get_help().map(ToString::to_string).unwrap_or_default();
        self.help(format!("{help} [default: {default}]"))
    }

    fn list(self) -> Self {
        let trim = |item: &str| Ok::<_, Infallible>(item.trim().to_owned());
        self.value_delimiter(',').value_parser(trim)
    }

    fn switch(self) -> Self {
        self.num_args(0..=1).default_missing_value("true").value_parser(BoolishValueParser::new())
    }
}
