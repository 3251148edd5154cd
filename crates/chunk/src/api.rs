//! The network interfaces: [`self::http`] for chunk data, and [`grpc`] for control requests.

pub mod grpc;
pub mod http;
