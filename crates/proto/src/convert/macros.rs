//! Macros that write both directions of a conversion from one list of fields.

/// Implements `TryFrom<Message> for Model`, `From<Model> for Message` and `Wire`.
///
/// ```text
/// convert!(Model <=> v1::Message {
///     name, size,                    // converted by their types: see `Wire`
///     default as retention,          // has another name in the message
///     label: Required("label"),      // converted in another way: see `Conversion`
///     lock: (lock_from, lock_to),
/// } message_only {
///     suspended: false,              // ignored when decoding, and encoded with this value
/// } model_only {
///     cached: None,                  // decoded as this value
/// });
/// ```
///
/// Fields are validated in the order of the list.
macro_rules! convert {
    (
        $model:ident <=> $message:path {
            $($field:ident $(as $renamed:ident)? $(: $how:expr)?),* $(,)?
        }
        $(message_only { $($extra:ident: $constant:expr),* $(,)? })?
        $(model_only { $($unsent:ident: $initial:expr),* $(,)? })?
    ) => {
        impl TryFrom<$message> for $model {
            type Error = model::Error;
            fn try_from(message: $message) -> Result<Self, model::Error> {
                let $message { $($($renamed:)? $field,)* $($($extra: _,)*)? } = message;
                Ok(Self { $($field: field!(decode, $field $(, $how)?)?,)* $($($unsent: $initial,)*)? })
            }
        }

        impl From<$model> for $message {
            fn from(value: $model) -> Self {
                $(let $field = field!(encode, value.$field $(, $how)?);)*
                Self { $($($renamed:)? $field,)* $($($extra: $constant,)*)? }
            }
        }

        impl_wire!($model: TryFrom<$message>);
    };
}

/// Implements `From` in both directions, and `Wire`, for a message that needs no validation. A field is moved
/// unchanged, unless the list names one function that converts the field in both directions.
macro_rules! convert_infallible {
    ($model:ident <=> $message:path { $($field:ident $(: $function:path)?),* $(,)? }) => {
        impl From<$message> for $model {
            fn from($message { $($field),* }: $message) -> Self {
                Self { $($field $(: $function($field))?),* }
            }
        }

        impl From<$model> for $message {
            fn from($model { $($field),* }: $model) -> Self {
                Self { $($field $(: $function($field))?),* }
            }
        }

        impl_wire!($model: From<$message>);
    };
}

/// Calls `decode` or `encode` for one field.
macro_rules! field {
    ($direction:ident, $value:expr) => {
        $crate::convert::wire::$direction($value)
    };
    ($direction:ident, $value:expr, $how:expr) => {
        $crate::convert::wire::Conversion::$direction($how, $value)
    };
}

/// Implements `Wire` with a type's `TryFrom` or `From`, so that the type can be a field in a list.
macro_rules! impl_wire {
    ($model:ty: TryFrom<$wire:ty>) => {
        impl $crate::convert::wire::Wire<$wire> for $model {
            fn from_wire(wire: $wire) -> Result<Self, model::Error> {
                wire.try_into()
            }
            fn into_wire(self) -> $wire {
                self.into()
            }
        }
    };
    ($model:ty: From<$wire:ty>) => {
        impl $crate::convert::wire::Wire<$wire> for $model {
            fn from_wire(wire: $wire) -> Result<Self, model::Error> {
                Ok(wire.into())
            }
            fn into_wire(self) -> $wire {
                self.into()
            }
        }
    };
}

/// Implements `Wire` for an enum whose variants have the same names in the message. A number of a later release counts
/// as the message's first variant.
macro_rules! convert_enum {
    ($model:ident <=> $message:path { $($variant:ident),* }) => {
        impl $crate::convert::wire::Wire<i32> for $model {
            fn from_wire(number: i32) -> Result<Self, model::Error> {
                Ok(match <$message>::try_from(number).unwrap_or_default() {
                    $(<$message>::$variant => Self::$variant,)*
                })
            }
            fn into_wire(self) -> i32 {
                match self {
                    $(Self::$variant => <$message>::$variant.into(),)*
                }
            }
        }
    };
}
