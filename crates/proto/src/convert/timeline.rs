//! The timelines of versions and delete markers.

use crate::v1;
use model::{Error, MAX_TURNS, Timeline, Turn, TurnKind};

/// Decodes a timeline. An absent one is empty.
pub fn timeline_from(message: Option<v1::Timeline>) -> Result<Timeline, Error> {
    let v1::Timeline { turns, forgotten_until, edited } = message.unwrap_or_default();
    if turns.len() > MAX_TURNS {
        return Err(Error::invalid(format!("a timeline can have at most {MAX_TURNS} turns")));
    }
    let turns = turns.into_iter().map(turn_from).collect::<Result<_, _>>()?;
    Ok(Timeline { turns, forgotten_until, edited })
}

/// Encodes a timeline, unless it is empty.
pub fn timeline_to(timeline: Timeline) -> Option<v1::Timeline> {
    if timeline == Timeline::default() {
        return None;
    }
    let Timeline { turns, forgotten_until, edited } = timeline;
    Some(v1::Timeline { turns: turns.into_iter().map(turn_to).collect(), forgotten_until, edited })
}

fn turn_from(v1::Turn { kind, date, log_time }: v1::Turn) -> Result<Turn, Error> {
    let kind = match v1::TurnKind::try_from(kind) {
        Ok(v1::TurnKind::Current) => TurnKind::Current,
        Ok(v1::TurnKind::Noncurrent) => TurnKind::Noncurrent,
        Ok(v1::TurnKind::Absent) => TurnKind::Absent,
        Ok(v1::TurnKind::Unspecified) | Err(_) => {
            return Err(Error::invalid(format!("{kind} is not a kind of turn")));
        }
    };
    Ok(Turn { kind, date, log_time })
}

fn turn_to(Turn { kind, date, log_time }: Turn) -> v1::Turn {
    let kind = match kind {
        TurnKind::Current => v1::TurnKind::Current,
        TurnKind::Noncurrent => v1::TurnKind::Noncurrent,
        TurnKind::Absent => v1::TurnKind::Absent,
    };
    v1::Turn { kind: kind.into(), date, log_time }
}
