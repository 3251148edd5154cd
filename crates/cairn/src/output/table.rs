//! Tables with aligned columns.

use super::printable;

/// Rows under a heading. Numbers align right, text left.
pub struct Table {
    columns: Vec<(&'static str, ColumnAlignment)>,
    rows: Vec<Vec<String>>,
}

/// The alignment of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnAlignment {
    /// Text.
    Left,
    /// Numbers.
    Right,
}

impl Table {
    /// A table with these columns. A name that starts with `>` is right-aligned.
    pub fn new(columns: &[&'static str]) -> Self {
        let column = |name: &&'static str| match name.strip_prefix('>') {
            Some(name) => (name, ColumnAlignment::Right),
            None => (*name, ColumnAlignment::Left),
        };
        Self { columns: columns.iter().map(column).collect(), rows: Vec::new() }
    }

    /// Adds a row; missing cells stay empty.
    pub fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        self.rows.push(cells.into_iter().map(|cell| printable(&cell)).collect());
    }

    /// Renders the lines without trailing spaces. Without rows there is only the heading.
    pub fn render(&self) -> String {
        let width = |n: usize, name: &str| {
            let cells =
                self.rows.iter().filter_map(|row| row.get(n)).map(|cell| display_width(cell));
            cells.chain([name.len()]).max().unwrap_or(0)
        };
        let widths: Vec<usize> =
            self.columns.iter().enumerate().map(|(n, (name, _))| width(n, name)).collect();
        let heading = self.columns.iter().map(|(name, _)| name.to_string()).collect();
        let mut text = String::new();
        for row in [&heading].into_iter().chain(&self.rows) {
            let mut line = String::new();
            for ((cell, (_, align)), width) in row.iter().zip(&self.columns).zip(&widths) {
                let blank = " ".repeat(width.saturating_sub(display_width(cell)));
                match align {
                    ColumnAlignment::Left => line.extend([cell, &*blank]),
                    ColumnAlignment::Right => line.extend([&*blank, cell]),
                }
                line.push_str("  ");
            }
            text.push_str(line.trim_end());
            text.push('\n');
        }
        text
    }
}

/// The approximate width of a text in a terminal: one column per character.
fn display_width(text: &str) -> usize {
    text.chars().count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_align_without_trailing_spaces() {
        let mut table = Table::new(&["NAME", ">SIZE", "NOTE"]);
        table.row(["a".into(), "1".into(), "x".into()]);
        table.row(["longer".into(), "12345".into(), String::new()]);
        table.row(["é\n".into(), "7".into()]);
        let expected = "\
NAME     SIZE  NOTE
a           1  x
longer  12345
é\\n         7
";
        assert_eq!(table.render(), expected);
        assert_eq!(Table::new(&["NAME"]).render(), "NAME\n");
    }
}
