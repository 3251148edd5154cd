//! A bar graph in SVG that names who caused its peak. Its labels are HTML, so that they keep their size on a phone.

use crate::{
    format::time_of_day,
    links::link,
    markup::{Markup, name, plain_name, prose},
};
use askama::Template;
use model::activity::{Counts, Point, Share};

/// What a graph shows.
pub struct Figure {
    pub title: &'static str,
    /// The height of a minute's bar.
    pub of_minute: fn(&Counts) -> u64,
    /// How much a caller or a bucket has added to it.
    pub of_share: fn(&Share) -> u64,
    pub to_text: fn(u64) -> String,
}

/// One figure over time, with a bar for each minute.
#[derive(Template)]
#[template(path = "activity/graph.html")]
pub struct Graph {
    title: &'static str,
    /// `None` if there are no bars.
    peak: Option<Peak>,
    width: usize,
    bars: Vec<Bar>,
}

/// `top` and `height` are percentages of the graph's height.
struct Bar {
    index: usize,
    top: u64,
    height: u64,
    is_peak: bool,
    label: String,
}

/// The highest minute, with its busiest caller and bucket.
struct Peak {
    value: String,
    time: String,
    user: Option<Markup>,
    key: Option<Markup>,
    /// The bucket's name and URL.
    bucket: Option<(Markup, String)>,
}

impl Figure {
    fn busiest<'a>(&self, shares: &'a [Share]) -> Option<&'a Share> {
        let largest = shares.iter().max_by_key(|share| (self.of_share)(share));
        largest.filter(|share| (self.of_share)(share) > 0)
    }

    fn peak(&self, point: &Point) -> Peak {
        let caller = self.busiest(&point.callers);
        Peak {
            value: (self.to_text)((self.of_minute)(&point.counts)),
            time: time_of_day(point.time),
            user: caller.map(|share| match share.name.as_str() {
                "" => prose("anonymous callers"),
                user => name(user),
            }),
            key: caller.filter(|share| !share.key.is_empty()).map(|share| name(&share.key)),
            bucket: self.busiest(&point.buckets).map(|share| {
                let place =
                    [("account", share.account.as_str()), ("container", share.name.as_str())];
                (name(&share.name), link("folder", &place))
            }),
        }
    }

    /// The tooltip of a minute's bar.
    fn label(&self, point: &Point, value: u64) -> String {
        let mut label = format!("{}: {}", time_of_day(point.time), (self.to_text)(value));
        if let Some(caller) = self.busiest(&point.callers).filter(|share| !share.name.is_empty()) {
            label += &format!(", most by {}", plain_name(&caller.name));
        }
        label
    }
}

impl Graph {
    /// Draws a figure of each point, on a scale from zero to the peak. Of equal peaks, the latest is marked.
    pub fn new(figure: &Figure, history: &[Point]) -> Self {
        let values = history.iter().map(|point| (figure.of_minute)(&point.counts));
        let values = values.enumerate().filter(|(_, value)| *value > 0);
        let peak = values.clone().max_by_key(|(_, value)| *value);
        let highest = peak.map_or(1, |(_, value)| value);
        let bar = |(index, value): (usize, u64)| {
            let height = (u128::from(value) * 100).div_ceil(u128::from(highest)) as u64;
            let (is_peak, label) =
                (peak == Some((index, value)), figure.label(&history[index], value));
            Bar { index, top: 100 - height, height, is_peak, label }
        };
        Self {
            title: figure.title,
            peak: peak.map(|(index, _)| figure.peak(&history[index])),
            width: history.len().max(1),
            bars: values.map(bar).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::format_number;

    const REQUESTS: Figure = Figure {
        title: "",
        of_minute: |counts| counts.requests,
        of_share: |share| share.requests,
        to_text: format_number,
    };

    fn point(requests: u64) -> Point {
        Point { counts: Counts { requests, ..Counts::default() }, ..Point::default() }
    }

    fn bars(requests: &[u64]) -> Vec<(usize, u64)> {
        let history: Vec<_> = requests.iter().copied().map(point).collect();
        Graph::new(&REQUESTS, &history).bars.iter().map(|bar| (bar.index, bar.height)).collect()
    }

    #[test]
    fn bars_scale_to_the_peak_and_small_ones_stay_visible() {
        assert_eq!(bars(&[5, 0, 10]), [(0, 50), (2, 100)]);
        assert_eq!(bars(&[1, u64::MAX]), [(0, 1), (1, 100)]);
        assert!(bars(&[0, 0]).is_empty());
    }

    #[test]
    fn peak_names_the_busiest_caller_of_its_own_minute() {
        let share =
            |user: &str, requests| Share { name: user.to_owned(), requests, ..Share::default() };
        let history = [
            Point { callers: vec![share("small", 1), share("large", 8)], ..point(9) },
            Point { callers: vec![share("recent", 3)], ..point(3) },
        ];
        let peak = Graph::new(&REQUESTS, &history).peak.unwrap();
        assert_eq!((peak.user, peak.key), (Some(name("large")), None));
    }
}
