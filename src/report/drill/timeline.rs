//! The timeline of a drill as inline SVG.
//!
//! Horizontal positions are percentages and there is no `viewBox`, so the bars fit any width while the text keeps its size.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use unicode_width::UnicodeWidthStr as _;

use super::text;
use crate::cluster::{NodeName, NodeRole};
use crate::health::drill::{DrillReport, DrillResult, NodeSpan, Span};
use crate::message::{Language, Message, msg};
use crate::report::page::escaped;

/// The fill patterns of all timelines of a page. They distinguish the bars without color.
pub(super) const PATTERNS: &str = "<svg class=\"patterns\" width=\"0\" height=\"0\" aria-hidden=\"true\"><defs>\
    <pattern id=\"hatch\" width=\"5\" height=\"5\" patternUnits=\"userSpaceOnUse\" patternTransform=\"rotate(45)\">\
    <rect width=\"2\" height=\"5\"/></pattern></defs></svg>\n";

/// The full width, in hundredths of a percent.
const FULL: i128 = 10_000;
/// The least width of a bar, so that a short period is still visible.
const THINNEST: i128 = 20;
/// The heights in pixels of a marker's label, of a lane with its label, and of a bar.
const MARKER_HEIGHT: usize = 16;
const LANE_HEIGHT: usize = 36;
const BAR_HEIGHT: usize = 14;
/// The measurement ends shortly after the client's last request. Only a longer silence at the end is an outage.
const FINAL_SILENCE_MS: i64 = 500;

/// The meaning of a bar.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Served,
    Outage,
    TwoWritable,
    Primary,
    Standby,
    Vip,
}

impl Kind {
    const fn class(self) -> &'static str {
        match self {
            Self::Served => "served",
            Self::Outage => "outage",
            Self::TwoWritable => "conflict",
            Self::Primary => "primary",
            Self::Standby => "standby",
            Self::Vip => "vip",
        }
    }

    fn label(self) -> Message {
        match self {
            Self::Served => msg!("Requests succeeded"),
            Self::Outage => msg!("Outage"),
            Self::TwoWritable => msg!("Two writable nodes"),
            Self::Primary => msg!("Primary"),
            Self::Standby => msg!("Standby"),
            Self::Vip => msg!("Holds the VIP"),
        }
    }
}

struct Lane {
    label: Message,
    bars: Vec<(Kind, Span)>,
}

/// Converts times to horizontal positions.
#[derive(Clone, Copy)]
pub(super) struct Axis {
    start: i128,
    /// At least 1.
    length: i128,
}

impl Axis {
    /// Returns the shortest axis that has time zero and all the given times.
    pub(super) fn covering(times: impl IntoIterator<Item = i128>) -> Self {
        let (start, end) = times.into_iter().fold((0, 0), |(start, end), ms| (ms.min(start), ms.max(end)));
        Self { start, length: (end - start).max(1) }
    }

    fn position(self, ms: i128) -> i128 {
        ((ms - self.start) * FULL / self.length).clamp(0, FULL)
    }

    /// Returns the attributes `x` and `width` of a bar.
    pub(super) fn extent(self, from: i128, to: i128) -> String {
        let left = self.position(from).min(FULL - THINNEST);
        let width = (self.position(to) - left).max(THINNEST);
        format!("x=\"{}\" width=\"{}\"", percent(left), percent(width))
    }

    /// Returns up to seven round times.
    fn ticks(self) -> impl Iterator<Item = i128> {
        let mut steps = (0..20).flat_map(|power| [1, 2, 5].map(|factor| factor * 10_i128.pow(power)));
        let step = steps.find(|step| step * 6 >= self.length).unwrap_or(self.length);
        (self.start / step..=(self.start + self.length) / step).map(move |index| index * step)
    }
}

fn percent(position: i128) -> String {
    format!("{}.{:02}%", position / 100, position % 100)
}

/// Returns the timeline of a drill with its legend.
pub(super) fn figure(report: &DrillReport, result: &DrillResult, language: Language) -> String {
    let html = |message: &Message| escaped(&message.translate(language));
    let (lanes, markers, whole) = (lanes(report, result), markers(result), result.measurement.timeline.span);
    let axis = Axis::covering(markers.iter().map(|(.., ms)| *ms).chain([whole.from_ms, whole.to_ms].map(i128::from)));
    let top = markers.len() * MARKER_HEIGHT + 4;
    let bottom = top + lanes.len() * LANE_HEIGHT + 6;
    // The labels are drawn last, so that no line crosses them.
    let (mut shapes, mut labels) = (String::new(), String::new());
    for ms in axis.ticks() {
        let position = axis.position(ms);
        let anchor = match position {
            ..500 => "start",
            500..9500 => "middle",
            _ => "end",
        };
        let (x, y, label) = (percent(position), bottom + 16, html(&text::short_seconds(ms)));
        let _ = writeln!(shapes, "<line class=\"grid\" x1=\"{x}\" x2=\"{x}\" y1=\"{top}\" y2=\"{}\"/>", bottom + 4);
        let _ = writeln!(labels, "<text class=\"tick\" x=\"{x}\" y=\"{y}\" text-anchor=\"{anchor}\">{label}</text>");
    }
    let _ = writeln!(shapes, "<line class=\"axis\" x1=\"0\" x2=\"100%\" y1=\"{bottom}\" y2=\"{bottom}\"/>");
    for (index, lane) in lanes.iter().enumerate() {
        let y = top + (index + 1) * LANE_HEIGHT - BAR_HEIGHT;
        let _ = writeln!(labels, "<text class=\"lane\" x=\"0\" y=\"{}\">{}</text>", y - 5, html(&lane.label));
        shapes.push_str(&bars(lane, axis, y, language));
    }
    // Each marker has its own row, so that the labels of close markers do not overlap.
    for (index, (class, label, ms)) in markers.iter().enumerate() {
        let (position, y) = (axis.position(*ms), index * MARKER_HEIGHT);
        let (x, (anchor, shift)) = (percent(position), if position > FULL / 2 { ("end", -5) } else { ("start", 5) });
        let _ = writeln!(shapes, "<line class=\"marker {class}\" x1=\"{x}\" x2=\"{x}\" y1=\"{y}\" y2=\"{bottom}\"/>");
        let (y, label) = (y + 11, html(label));
        let _ = writeln!(labels, "<text x=\"{x}\" dx=\"{shift}\" y=\"{y}\" text-anchor=\"{anchor}\">{label}</text>");
    }
    // Text in SVG does not wrap. The lanes have a monospace font with less than 8 pixels per column.
    let columns = lanes.iter().map(|lane| lane.label.translate(language).width()).max().unwrap_or(0);
    format!(
        "<figure>\n<div class=\"table\"><svg class=\"timeline\" role=\"img\" aria-label=\"{}\" width=\"100%\" height=\"{}\" \
         style=\"min-width: {}px\">\n{shapes}{labels}</svg></div>\n<figcaption>{}</figcaption>\n</figure>\n",
        html(&msg!("Timeline in seconds after the fault")),
        bottom + 22,
        columns * 8,
        legend(&lanes, language)
    )
}

/// Draws the bars of a lane. Each has its times as a tooltip.
fn bars(lane: &Lane, axis: Axis, y: usize, language: Language) -> String {
    let middle = y + BAR_HEIGHT / 2;
    let mut out = format!("<line class=\"absent\" x1=\"0\" x2=\"100%\" y1=\"{middle}\" y2=\"{middle}\"/>\n");
    for (kind, span) in &lane.bars {
        let (from, to) = (i128::from(span.from_ms), i128::from(span.to_ms));
        let tooltip = msg!(
            "{state}: from {from} to {to}",
            state = kind.label(),
            from = text::short_seconds(from),
            to = text::short_seconds(to)
        );
        let _ = writeln!(
            out,
            "<rect class=\"{}\" {} y=\"{y}\" height=\"{BAR_HEIGHT}\"><title>{}</title></rect>",
            kind.class(),
            axis.extent(from, to),
            escaped(&tooltip.translate(language))
        );
    }
    out
}

/// Returns the class, the label and the time of each marker.
fn markers(result: &DrillResult) -> Vec<(&'static str, Message, i128)> {
    let all = [
        ("fault", msg!("Fault"), Some(0)),
        ("undone", msg!("Fault undone"), result.undone_ms),
        ("restored", msg!("Redundancy restored"), result.redundancy_ms),
    ];
    all.into_iter().filter_map(|(class, label, ms)| Some((class, label, i128::from(ms?)))).collect()
}

fn lanes(report: &DrillReport, result: &DrillResult) -> Vec<Lane> {
    let (measurement, timeline) = (&result.measurement, &result.measurement.timeline);
    let mut lanes = vec![Lane { label: msg!("Writes"), bars: requests(&timeline.writes, timeline.span) }];
    if let Some(pooled) = &measurement.pooled {
        lanes.push(Lane { label: msg!("Pooled"), bars: requests(&pooled.writes, timeline.span) });
    }
    if let Some(direct) = &measurement.direct {
        lanes.push(Lane { label: msg!("Direct"), bars: requests(&direct.writes, timeline.span) });
    }
    if measurement.read_outage_ms.is_some() {
        lanes.push(Lane { label: msg!("Reads"), bars: requests(&timeline.reads, timeline.span) });
    }
    if !measurement.two_writable.is_empty() {
        let bars = measurement.two_writable.iter().map(|span| (Kind::TwoWritable, *span)).collect();
        lanes.push(Lane { label: Kind::TwoWritable.label(), bars });
    }
    for node in report.nodes.iter().filter(|node| node.roles.contains(&NodeRole::Database)) {
        let mut bars = periods(Kind::Standby, &timeline.standbys, &node.name);
        bars.extend(periods(Kind::Primary, &timeline.primaries, &node.name));
        lanes.push(Lane { label: Message::verbatim(&node.name), bars });
    }
    // One lane per holder also shows a time in which two nodes held the VIP.
    for node in &report.nodes {
        let bars = periods(Kind::Vip, &timeline.vip_holders, &node.name);
        if !bars.is_empty() {
            lanes.push(Lane { label: msg!("VIP on {node}", node = node.name), bars });
        }
    }
    lanes
}

fn periods(kind: Kind, spans: &[NodeSpan], node: &NodeName) -> Vec<(Kind, Span)> {
    spans.iter().filter(|period| period.node == *node).map(|period| (kind, period.span)).collect()
}

/// Returns the periods in which requests succeeded, followed by the outages between them.
fn requests(served: &[Span], whole: Span) -> Vec<(Kind, Span)> {
    let mut bars: Vec<(Kind, Span)> = served.iter().map(|span| (Kind::Served, *span)).collect();
    // The time before the client's first request is not an outage.
    let mut reached = served.first().map_or(0, |first| first.from_ms.min(0));
    for span in served {
        if span.from_ms > reached {
            bars.push((Kind::Outage, Span { from_ms: reached, to_ms: span.from_ms }));
        }
        reached = reached.max(span.to_ms);
    }
    if whole.to_ms.saturating_sub(reached) > FINAL_SILENCE_MS {
        bars.push((Kind::Outage, Span { from_ms: reached, to_ms: whole.to_ms }));
    }
    bars
}

/// Explains the kinds of bar that the lanes have, and the line that remains where a lane has none.
fn legend(lanes: &[Lane], language: Language) -> String {
    let kinds: BTreeSet<Kind> = lanes.iter().flat_map(|lane| &lane.bars).map(|(kind, _)| *kind).collect();
    let samples = kinds.into_iter().map(|kind| {
        (format!("<rect class=\"{}\" x=\"1\" y=\"1\" width=\"22\" height=\"12\"/>", kind.class()), kind.label())
    });
    let absent = "<line class=\"absent\" x1=\"0\" x2=\"24\" y1=\"7\" y2=\"7\"/>".to_owned();
    let mut out = String::from("<ul class=\"legend\">\n");
    for (sample, label) in samples.chain([(absent, msg!("Inactive or not observed"))]) {
        let label = escaped(&label.translate(language));
        let _ = writeln!(out, "<li><svg width=\"24\" height=\"14\" aria-hidden=\"true\">{sample}</svg> {label}</li>");
    }
    out + "</ul>"
}
