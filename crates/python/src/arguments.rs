//! The arguments of a call, from JSON.

use crate::error::{Failure, Result};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

pub struct Arguments(Map<String, Value>);

impl Arguments {
    pub fn parse(json: &[u8]) -> Result<Self> {
        let unfit = |error| Failure::invalid(format!("an argument is not valid: {error}"));
        serde_json::from_slice(json).map(Self).map_err(unfit)
    }

    /// An argument that is left out counts as `null`.
    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        T::deserialize(self.0.get(name).unwrap_or(&Value::Null))
            .map_err(|error| Failure::invalid(format!("{name}: {error}")))
    }
}

pub fn unknown(call: &str) -> Failure {
    Failure::invalid(format!("there is no call {call}"))
}

/// Gives a builder each of the named arguments that is not `null`, by the method of that name.
macro_rules! with {
    ($builder:expr, $arguments:expr, $($option:ident $(: $type:ty)?),+) => {{
        let mut builder = $builder;
        $(if let Some(value) = $arguments.get$(::<Option<$type>>)?(stringify!($option))? {
            builder = builder.$option(value);
        })+
        builder
    }};
}

/// Gives the builder of an update its changes of properties.
macro_rules! with_changes {
    ($builder:expr, $arguments:expr) => {{
        let mut builder = $builder;
        if $arguments.get("clear")? {
            builder = builder.clear();
        }
        for key in $arguments.get::<Vec<String>>("remove")? {
            builder = builder.remove(key);
        }
        builder.set_all($arguments.get("properties")?)
    }};
}

/// Gives the builder of a listing its bounds.
macro_rules! with_bounds {
    ($builder:expr, $arguments:expr) => {
        $crate::arguments::with!(
            $builder, $arguments,
            prefix: String, delimiter: String, marker: String, end_marker: String,
            reverse, limit, resume
        )
    };
}

pub(crate) use {with, with_bounds, with_changes};
