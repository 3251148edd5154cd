//! The store's state as a sign and a few words.

use crate::markup::Markup;
use askama::Template;
use diagnosis::{Headline, SafetyLevel};

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<span class="status {{ class }}"><svg viewBox="0 0 24 24" aria-hidden="true"><path class="shape" d="{{ shape }}"/><path class="symbol" d="{{ symbol }}"/></svg><span>{{ text }}</span></span>"#
)]
struct Sign<'a> {
    class: &'static str,
    shape: &'static str,
    symbol: &'static str,
    text: &'a str,
}

/// Renders a headline. Each level has its own shape, so that no reader depends on the color.
pub fn sign(headline: &Headline) -> Markup {
    const CIRCLE: &str = "M12 1a11 11 0 1 0 0 22a11 11 0 1 0 0-22z";
    const SQUARE: &str = "M3 3h18v18H3z";
    const TRIANGLE: &str = "M12 2l11 20H1z";
    const OCTAGON: &str = "M7.5 1h9L23 7.5v9L16.5 23h-9L1 16.5v-9z";
    const DIAMOND: &str = "M12 1l11 11l-11 11L1 12z";
    let (class, shape, symbol) = match headline.level {
        SafetyLevel::Safe => ("safe", CIRCLE, "M7 12.5l3.5 3.5l6.5-7.5"),
        SafetyLevel::Notice => ("notice", SQUARE, "M12 7v.1M12 11.5v5.5"),
        SafetyLevel::Warning => ("warning", TRIANGLE, "M12 9v5.5M12 18.5v.1"),
        SafetyLevel::Danger => ("danger", OCTAGON, "M8 8l8 8M16 8l-8 8"),
        SafetyLevel::Unknown => ("unknown", DIAMOND, "M9.5 9.5a2.5 2.5 0 1 1 2.5 2.5v1M12 17v.1"),
    };
    Markup::of(&Sign { class, shape, symbol, text: &headline.text })
}
