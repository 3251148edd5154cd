//! Reads the requests for one or more names from standard input, and prints `Ok`, `Illegal`, or `Unknown` after a timeout.
//!
//! A line is `START END CONDITIONS VALUES`. Times are microseconds. The lists have an item for each name, separated by commas.
//! A condition is `*`, `=ETAG` or `!ETAG`. The list starts with `?` if the request may have found one false. A value is the
//! ETag that the request has stored, or `*`. `none` is no object. So a rename is `=ETAG,* none,ETAG`.

use porcupine_rs::{Model, Operation, check_operations_timeout};
use std::{collections::BTreeMap, error::Error, time::Duration};

#[derive(Clone, Debug)]
struct Request {
    conditions: String,
    values: String,
}

#[derive(Clone, Debug)]
struct Names;

impl Model for Names {
    /// The ETag of each object, by the position of its name.
    type State = BTreeMap<usize, String>;
    type Op = Request;
    type Metadata = ();

    fn init() -> Self::State {
        BTreeMap::new()
    }

    fn step(state: &Self::State, request: &Request) -> (bool, Self::State) {
        let mut conditions = request.conditions.trim_start_matches('?').split(',').enumerate();
        let holds = conditions.all(|(name, condition)| {
            let stored = state.get(&name).map_or("none", String::as_str);
            match condition.split_at(1) {
                ("=", etag) => stored == etag,
                ("!", etag) => stored != etag,
                _ => true,
            }
        });
        let mut next = state.clone();
        for (name, value) in request.values.split(',').enumerate().filter(|_| holds) {
            match value {
                "*" => {}
                "none" => _ = next.remove(&name),
                etag => _ = next.insert(name, etag.to_owned()),
            }
        }
        (holds || request.conditions.starts_with('?'), next)
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut history = Vec::new();
    for line in std::io::stdin().lines() {
        let line = line?;
        let [start, end, conditions, values] = line.split(' ').collect::<Vec<_>>()[..] else {
            return Err(format!("not a request: {line}").into());
        };
        history.push(Operation::<Names> {
            client_id: None,
            call_time: start.parse()?,
            return_time: end.parse()?,
            op: Request { conditions: conditions.to_owned(), values: values.to_owned() },
            metadata: None,
        });
    }
    println!("{:?}", check_operations_timeout(&history, Duration::from_secs(60)));
    Ok(())
}
