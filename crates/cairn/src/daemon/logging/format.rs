//! Lines of text. The general formatter styles every field even without colours, which doubles the
//! cost of a line of the access log.

use super::ACCESS;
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

/// Writes the same lines as the general formatter.
#[derive(Default)]
pub struct Text(Format);

impl<S, N> FormatEvent<S, N> for Text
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
        if event.metadata().target() != ACCESS || line.has_ansi_escapes() {
            return self.0.format_event(context, line, event);
        }
        SystemTime.format_time(&mut line)?;
        let mut written = write!(line, " {:>5} {ACCESS}:", event.metadata().level());
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            written = written.and_then(|()| write!(line, " {}={value:?}", field.name()));
        });
        written.and_then(|()| line.write_char('\n'))
    }
}
