//! The text format of log lines. The default formatter styles every field even without colours, which doubles the cost
//! of a line of the access log.

use crate::ACCESS_TARGET;
use std::fmt;
use tracing::{Event, Subscriber, field::Field};
use tracing_subscriber::{
    fmt::{
        FmtContext, FormatEvent, FormatFields,
        format::{Format, Writer},
        time::{FormatTime, SystemTime},
    },
    registry::LookupSpan,
};

/// Writes the same lines as the default formatter.
#[derive(Default)]
pub struct TextFormat(Format);

impl<S, N> FormatEvent<S, N> for TextFormat
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut line: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        if event.metadata().target() != ACCESS_TARGET {
            return self.0.format_event(context, line, event);
        }
        SystemTime.format_time(&mut line)?;
        let mut written = write!(line, " {:>5} {ACCESS_TARGET}:", event.metadata().level());
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            written = written.and_then(|()| write!(line, " {}={value:?}", field.name()));
        });
        written.and_then(|()| line.write_char('\n'))
    }
}
