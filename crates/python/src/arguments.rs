//! The arguments of a call, from JSON.

use crate::error::{BindingError, Result};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::time::Duration;

pub struct Arguments(Map<String, Value>);

impl Arguments {
    pub fn parse(json: &[u8]) -> Result<Self> {
        let invalid = |error| BindingError::invalid(format!("invalid argument: {error}"));
        serde_json::from_slice(json).map(Self).map_err(invalid)
    }

    /// Deserializes an argument. A missing argument counts as `null`.
    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        T::deserialize(self.0.get(name).unwrap_or(&Value::Null))
            .map_err(|error| BindingError::invalid(format!("{name}: {error}")))
    }

    /// Reads a timeout in seconds.
    pub fn timeout(&self, name: &str) -> Result<Option<Duration>> {
        let Some(seconds) = self.get::<Option<f64>>(name)? else { return Ok(None) };
        match Duration::try_from_secs_f64(seconds) {
            Ok(timeout) if !timeout.is_zero() => Ok(Some(timeout)),
            _ => Err(BindingError::invalid(format!(
                "{name} must be a positive number of seconds, not {seconds}"
            ))),
        }
    }
}

pub fn unknown_call_error(call: &str) -> BindingError {
    BindingError::invalid(format!("unknown call {call}"))
}

/// Passes each listed argument that is not `null` to the builder's method of the same name.
macro_rules! with {
    ($builder:expr, $arguments:expr, $($option:ident $(: $type:ty)?),+) => {{
        let mut builder = $builder;
        $(if let Some(value) = $arguments.get$(::<Option<$type>>)?(stringify!($option))? {
            builder = builder.$option(value);
        })+
        builder
    }};
}

/// Passes the property changes to the builder of an update.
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

/// Passes the bounds to the builder of a listing.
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
