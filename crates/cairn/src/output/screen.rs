//! A terminal that a command redraws.

use super::{printable_lines, raw};
use std::io;

/// Moves the cursor to the top left corner, and erases everything after it.
const CLEAR: &str = "\x1b[H\x1b[J";

/// The size of the terminal at standard output.
pub struct Screen {
    rows: usize,
    columns: usize,
}

impl Screen {
    /// The current size, or 24 by 80 if the terminal reports none.
    pub fn measure() -> Self {
        match rustix::termios::tcgetwinsize(io::stdout()) {
            Ok(size) if size.ws_row > 0 && size.ws_col > 0 => {
                Self { rows: size.ws_row.into(), columns: size.ws_col.into() }
            }
            _ => Self { rows: 24, columns: 80 },
        }
    }

    pub fn fits(&self, text: &str) -> bool {
        self.visible_part(text).len() == text.len()
    }

    /// Replaces the screen's contents with those lines that fit.
    pub fn draw(&self, text: &str) -> io::Result<()> {
        raw(format!("{CLEAR}{}", self.visible_part(&printable_lines(text))).as_bytes())
    }

    /// Long lines wrap, and the last row is left for the cursor.
    fn visible_part<'a>(&self, text: &'a str) -> &'a str {
        let mut rows = 0;
        let mut end = 0;
        for line in text.split_inclusive('\n') {
            rows += line.trim_end().chars().count().div_ceil(self.columns).max(1);
            if rows >= self.rows {
                break;
            }
            end += line.len();
        }
        &text[..end]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapped_and_empty_lines_take_rows() {
        let screen = Screen { rows: 4, columns: 3 };
        assert_eq!(screen.visible_part("abcd\n\nx\n"), "abcd\n\n");
        assert!(screen.fits("abc\n\nx\n"));
    }
}
