//! Renders the views of tasks as HTML.

use crate::{
    format::{capitalize, precise_timestamp, sentence, timestamp},
    links::{link, volume_link},
    markup::{Markup, name, prose},
};
use diagnosis::{Advice, Note};
use operate::view::{Block, Column, Content, Facts, Section, Table, Target, Value, View};

/// A part of a view.
pub trait ToMarkup {
    fn markup(&self) -> Markup;
}

fn concat(parts: &[impl ToMarkup]) -> Markup {
    Markup::from_html(parts.iter().map(|part| part.markup().to_string()).collect())
}

impl ToMarkup for View {
    fn markup(&self) -> Markup {
        concat(&self.sections)
    }
}

impl ToMarkup for Section {
    fn markup(&self) -> Markup {
        let content = concat(&self.blocks);
        if self.title.is_empty() || content == Markup::default() {
            return content;
        }
        let title = prose(&self.title);
        Markup::from_html(format!("<section class=\"panel\"><h2>{title}</h2>{content}</section>\n"))
    }
}

impl ToMarkup for Block {
    fn markup(&self) -> Markup {
        match self {
            Self::Text(text) => Markup::from_html(format!("<p>{}</p>", prose(&sentence(text)))),
            Self::Facts(facts) => facts.markup(),
            Self::Table(table) => table.markup(),
            Self::Advice(advice) => advice.markup(),
            Self::Notes(notes) => concat(notes),
        }
    }
}

impl ToMarkup for Facts {
    fn markup(&self) -> Markup {
        let mut html = String::new();
        for (label, value) in &self.0 {
            html += &format!("<dt>{}<dd>{}", prose(&capitalize(label)), value.markup());
        }
        Markup::from_html(format!("<dl>{html}</dl>"))
    }
}

impl ToMarkup for Advice {
    fn markup(&self) -> Markup {
        let verdict = prose(&sentence(&self.verdict));
        Markup::from_html(format!("<p>{verdict}</p>{}", concat(&self.notes)))
    }
}

impl ToMarkup for Note {
    fn markup(&self) -> Markup {
        let text = prose(&sentence(&self.text));
        let step = self.step.as_deref().map(|step| prose(&sentence(step))).unwrap_or_default();
        Markup::from_html(format!("<p><span class=\"alert\">{text}</span> {step}</p>"))
    }
}

/// A table without rows is left out, and so is a column without values.
impl ToMarkup for Table {
    fn markup(&self) -> Markup {
        if self.rows.is_empty() && self.totals.is_empty() {
            return Markup::default();
        }
        let has_values = |n: usize| {
            let rows = self.rows.iter().chain(&self.totals);
            rows.filter_map(|row| row.get(n)).any(|value| !is_blank(value))
        };
        let mut columns = Vec::from_iter(self.columns.iter().enumerate());
        columns.retain(|(n, column)| *n == 0 || (!column.heading.is_empty() && has_values(*n)));
        let class = if !self.totals.is_empty() {
            "sum"
        } else if columns.iter().skip(1).all(|(_, column)| column.is_figure) {
            "list figures"
        } else {
            "list mixed"
        };
        let mut html = format!("<table class=\"{class}\"><thead><tr>");
        for (n, column) in &columns {
            let class = if column.is_figure && *n > 0 { " class=\"n\"" } else { "" };
            html += &format!("<th{class}>{}", prose(column.heading));
        }
        html += "</thead><tbody>\n";
        html.extend(self.rows.iter().map(|row| row_html(&columns, row)));
        html += "</tbody>";
        if !self.totals.is_empty() {
            let rows: String = self.totals.iter().map(|row| row_html(&columns, row)).collect();
            html += &format!("<tfoot>{rows}</tfoot>");
        }
        Markup::from_html(html + "</table>")
    }
}

/// `columns` are those to show, each with its index in the row.
fn row_html(columns: &[(usize, &Column)], row: &[Value]) -> String {
    let mut html = "<tr>".to_owned();
    for (n, column) in columns {
        let mut value = row.get(*n).cloned().unwrap_or_default();
        if *n == 0 {
            if let Content::Words(words) = &mut value.content {
                *words = capitalize(words);
            }
            html += &format!("<td class=\"key\">{}", value.markup());
            continue;
        }
        html += if column.is_figure { "<td class=\"n\"" } else { "<td" };
        // Phones show the heading in the row.
        if !is_blank(&value) {
            html += &format!(" data-name=\"{}:\"", Markup::attribute(column.heading));
        }
        html += &format!(">{}", value.markup());
    }
    html + "\n"
}

fn is_blank(value: &Value) -> bool {
    match &value.content {
        Content::Missing => true,
        Content::Words(words) => words.is_empty(),
        Content::Name(_) | Content::Time(_) | Content::ExactTime(_) => false,
    }
}

impl ToMarkup for Value {
    fn markup(&self) -> Markup {
        let mut html = match &self.content {
            Content::Missing => String::new(),
            Content::Words(words) => prose(words).to_string(),
            Content::Name(text) => name(text).to_string(),
            Content::Time(micros) => timestamp(*micros),
            Content::ExactTime(micros) => precise_timestamp(*micros),
        };
        if self.is_alert {
            html = format!("<span class=\"alert\">{html}</span>");
        }
        if let Some(target) = &self.target {
            html = format!("<a href=\"{}\">{html}</a>", Markup::attribute(&target_link(target)));
        }
        for line in self.parent.iter().chain(&self.detail) {
            html += &format!("<div class=\"small quiet\">{}</div>", name(line));
        }
        Markup::from_html(html)
    }
}

fn target_link(target: &Target) -> String {
    match target {
        Target::Volume(id) => volume_link("volume", *id),
        Target::Host(host) => link("host", &[("host", host)]),
        Target::User(user) => link("user", &[("user", user)]),
        Target::Bucket { account, bucket } => {
            link("folder", &[("account", account), ("container", bucket)])
        }
        Target::AccountSpace(account) => link("space", &[("account", account)]),
        Target::BucketSpace { account, bucket, has_old_versions } => {
            // A deleted folder may hold the most.
            let deleted = if *has_old_versions { "on" } else { "" };
            link(
                "folder",
                &[
                    ("account", account),
                    ("container", bucket),
                    ("deleted", deleted),
                    ("sizes", "on"),
                ],
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_becomes_markup() {
        let hostile = "\"'><img src=x>\u{202e}";
        let target = Target::Bucket { account: hostile.into(), bucket: hostile.into() };
        let value = Value::name(hostile).with_parent(hostile).with_detail(hostile);
        let mut facts = Facts::default();
        facts.add(hostile, value.clone().with_target(target).alert_if(true));
        let mut table = Table::new(&["Name", "Words"]);
        table.named_row(value, [hostile]);
        table.total([hostile]);
        let notes = vec![Note::new("disk", hostile.into(), hostile.to_owned())];
        let mut view = View::default();
        view.section(hostile).add(hostile).add(facts).add(table);
        let html = view.add(Advice { verdict: hostile.into(), notes }).markup().to_string();
        assert_eq!(html.matches("&lt;img src=x&gt;").count(), 14, "{html}");
        assert!(!html.contains("<img") && !html.contains(['\'', '\u{202e}']), "{html}");
    }

    #[test]
    fn only_the_programs_own_words_have_commands() {
        assert_eq!(Value::from("`a`").markup().to_string(), "<code>a</code>");
        assert_eq!(Value::name("`a`").markup().to_string(), "<bdi>`a`</bdi>");
    }

    #[test]
    fn columns_without_values_or_a_heading_are_left_out() {
        let mut table = Table::new(&["Name", "Method|", ">Quota", ">In|Received"]);
        table.row([Some("a"), Some("ec"), None, Some("7")]);
        table.row(["b"]);
        let expected = r#"<table class="list figures"><thead><tr><th>Name<th class="n">Received</thead><tbody>
<tr><td class="key">A<td class="n" data-name="Received:">7
<tr><td class="key">B<td class="n">
</tbody></table>"#;
        assert_eq!(table.markup().to_string(), expected);
    }

    #[test]
    fn a_panel_with_only_an_empty_table_is_left_out() {
        let mut view = View::default();
        view.section("Buckets").add(Table::new(&["Bucket"]));
        assert_eq!(view.markup(), Markup::default());
    }
}
