//! Reads the requests for one object from standard input, and prints `Ok`, `Illegal`, or `Unknown` after a timeout.
//!
//! A line is `START END CONDITION VALUE`. Times are microseconds. `CONDITION` is `*`, `=ETAG` or `!ETAG`, with `?` in front
//! if the request may have found it false. `VALUE` is the ETag that the request has stored, or `*`. `none` is no object.

use porcupine_rs::{Model, Operation, check_operations_timeout};
use std::{error::Error, time::Duration};

#[derive(Clone, Debug)]
struct Request {
    condition: String,
    value: String,
}

#[derive(Clone, Debug)]
struct Object;

impl Model for Object {
    type State = String;
    type Op = Request;
    type Metadata = ();

    fn init() -> String {
        "none".to_owned()
    }

    fn step(state: &String, request: &Request) -> (bool, String) {
        let holds = match request.condition.trim_start_matches('?').split_at(1) {
            ("=", etag) => state == etag,
            ("!", etag) => state != etag,
            _ => true,
        };
        let next = if holds && request.value != "*" { &request.value } else { state };
        (holds || request.condition.starts_with('?'), next.clone())
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut history = Vec::new();
    for line in std::io::stdin().lines() {
        let line = line?;
        let [start, end, condition, value] = line.split(' ').collect::<Vec<_>>()[..] else {
            return Err(format!("not a request: {line}").into());
        };
        history.push(Operation::<Object> {
            client_id: None,
            call_time: start.parse()?,
            return_time: end.parse()?,
            op: Request { condition: condition.to_owned(), value: value.to_owned() },
            metadata: None,
        });
    }
    println!("{:?}", check_operations_timeout(&history, Duration::from_secs(60)));
    Ok(())
}
