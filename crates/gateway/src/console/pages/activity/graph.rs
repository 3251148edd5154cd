//! A bar graph in SVG. Its labels are HTML, so that they keep their size on a phone.

use crate::console::format::timestamp;
use askama::Template;
use model::activity::{Counts, Point};

/// One figure over time, with a bar for each minute.
#[derive(Template)]
#[template(path = "activity/graph.html")]
pub struct Graph {
    title: &'static str,
    peak: String,
    width: usize,
    bars: Vec<Bar>,
}

/// `top` and `height` are percentages of the graph's height.
struct Bar {
    index: usize,
    top: u64,
    height: u64,
    label: String,
}

impl Graph {
    /// Draws `figure` of each point, on a scale from zero to the peak.
    pub fn new(
        title: &'static str,
        history: &[Point],
        figure: fn(&Counts) -> u64,
        to_text: fn(u64) -> String,
    ) -> Self {
        let peak = history.iter().map(|point| figure(&point.counts)).max().unwrap_or(0);
        let mut bars = Vec::new();
        for (index, point) in history.iter().enumerate() {
            let value = figure(&point.counts);
            if value == 0 {
                continue;
            }
            let height = (u128::from(value) * 100).div_ceil(u128::from(peak)) as u64;
            let label = format!("{}: {}", timestamp(point.time), to_text(value));
            bars.push(Bar { index, top: 100 - height, height, label });
        }
        Self { title, peak: to_text(peak), width: history.len().max(1), bars }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::console::format::format_number;

    fn bars(requests: &[u64]) -> Vec<(usize, u64)> {
        let point =
            |&requests: &u64| Point { time: 0, counts: Counts { requests, ..Counts::default() } };
        let history: Vec<_> = requests.iter().map(point).collect();
        let graph = Graph::new("", &history, |counts| counts.requests, format_number);
        graph.bars.iter().map(|bar| (bar.index, bar.height)).collect()
    }

    #[test]
    fn bars_scale_to_the_peak_and_small_ones_stay_visible() {
        assert_eq!(bars(&[5, 0, 10]), [(0, 50), (2, 100)]);
        assert_eq!(bars(&[1, u64::MAX]), [(0, 1), (1, 100)]);
        assert!(bars(&[0, 0]).is_empty());
    }
}
