//! A run's events for people: live lines on a terminal, one line an event elsewhere, and the table of where the time went.

use std::collections::BTreeMap;
use std::fmt::{Display, Write as _};
use std::time::{Duration, Instant};

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};

use super::style::NO_BREAK;
use super::{Style, plain};
use crate::message::{Message, msg};
use crate::observe::{Event, Moved, Transfer, millis};

/// Where the words of a step begin.
const STEP: usize = 7;
/// How long a step may be silent in a log.
const HEARTBEAT: Duration = Duration::from_secs(15);

/// Follows a run. Off a terminal it writes plain lines, each ended, none with an escape byte.
pub struct Progress<F: Fn(&str)> {
    style: Style,
    live: Option<MultiProgress>,
    running: BTreeMap<(String, Message), Running>,
    times: Vec<(String, Message, u64)>,
    /// When each began, and for how long a question was open in it.
    phases: Vec<(&'static str, Instant, Duration)>,
    /// How many actions are done, and how many there are.
    actions: (usize, usize),
    moved: Option<Moved>,
    print_line: F,
}

/// A step under way.
struct Running {
    began: Instant,
    told: Instant,
    bar: Option<ProgressBar>,
    /// The last progress report, with a separator before it.
    detail: String,
}

impl<F: Fn(&str)> Progress<F> {
    /// `live` draws spinners on standard error; `print_line` prints one line there.
    pub fn new(style: Style, live: bool, print_line: F) -> Self {
        let live = live.then(MultiProgress::new);
        Self {
            style,
            live,
            running: BTreeMap::new(),
            times: Vec::new(),
            phases: Vec::new(),
            actions: (0, 0),
            moved: None,
            print_line,
        }
    }

    /// Says of every long step that it still runs; to be called every few seconds. On a terminal the spinners say it.
    pub fn heartbeat(&mut self) {
        if self.live.is_some() {
            return;
        }
        for ((host, step), running) in &mut self.running {
            if running.told.elapsed() >= HEARTBEAT {
                running.told = Instant::now();
                let (step, elapsed) = (on_host(self.style, host, step), seconds(running.began.elapsed().as_secs()));
                (self.print_line)(&format!("  ...  {step} ({}){}", self.style.translate(elapsed), running.detail));
            }
        }
    }

    /// Shows one event.
    pub fn show(&mut self, event: &Event) {
        match event {
            Event::Phase { name } => {
                self.phases.push((name, Instant::now(), Duration::ZERO));
                self.print(&self.style.strong(self.style.translate(phase(name))));
            }
            Event::Started { host, step } => self.started(host, step),
            Event::Done { host, step, ms } => {
                self.ended(host, step);
                self.times.push((host.clone(), step.clone(), *ms));
                self.print(&format!("  {}{}", self.succeeded(), self.timed(&on_host(self.style, host, step), *ms)));
            }
            Event::Failed { host, step, ms } => {
                self.ended(host, step);
                self.print(&format!("  {}{}", self.failed(), self.timed(&on_host(self.style, host, step), *ms)));
            }
            Event::Approved { actions, ms } => {
                self.actions = (0, *actions);
                if let Some((.., asked)) = self.phases.last_mut() {
                    *asked += Duration::from_millis(*ms);
                }
            }
            Event::ActionDone { label, ms, .. } => {
                self.actions.0 += 1;
                let (done, total) = self.actions;
                let mark = self.style.good(self.style.translate(msg!("done {done}/{total}")));
                self.print(&format!("  {mark} {}", self.timed(&plain(&self.style.translate(label)), *ms)));
            }
            Event::ActionFailed { label, ms, .. } => {
                self.print(&format!("  {}{}", self.failed(), self.timed(&plain(&self.style.translate(label)), *ms)));
            }
            Event::Waiting { until, missing, ms } => {
                let wait = msg!("still waiting for {until} ({elapsed})", elapsed = seconds(ms / 1000));
                let text = Message::join([wait].into_iter().chain(missing.first().cloned()), &Message::verbatim(": "));
                self.print(&format!("  ...  {}", plain(&self.style.translate(text))));
            }
            Event::Moved(moved) => {
                self.print(&format!("  {}{}", self.succeeded(), self.style.translate(self::moved(moved))));
                self.moved = Some(moved.clone());
            }
            Event::Progress(Transfer { host, text, .. }) => {
                for ((_, step), running) in self.running.iter_mut().filter(|((other, _), _)| other == host) {
                    running.detail = format!(": {}", self.style.translate(text));
                    if let Some(bar) = &running.bar {
                        bar.set_message(on_host(self.style, host, step) + &running.detail);
                    }
                }
            }
            Event::Warning(warning) => {
                self.print(super::table(std::slice::from_ref(warning), false, self.style).trim_end());
            }
            Event::ActionStarted { .. } | Event::Judged { .. } => {}
        }
    }

    /// Returns the mark of a step that succeeded. Both marks are five columns wide in every language.
    fn succeeded(&self) -> String {
        self.style.good(self.style.translate(msg!("ok   ")))
    }

    fn failed(&self) -> String {
        self.style.bad(self.style.translate(msg!("FAIL ")))
    }

    fn timed(&self, text: &str, ms: u64) -> String {
        let took = self.style.translate(tenths(ms)).replace(' ', &NO_BREAK.to_string());
        format!("{text} {}", self.style.faint(took))
    }

    fn started(&mut self, host: &str, step: &Message) {
        let bar = self.live.as_ref().map(|live| {
            let bar = live.add(ProgressBar::new_spinner());
            if let Ok(template) = ProgressStyle::with_template("  {spinner} {msg} {elapsed:.dim}") {
                bar.set_style(template);
            }
            bar.set_message(on_host(self.style, host, step));
            bar.enable_steady_tick(Duration::from_millis(120));
            bar
        });
        let now = Instant::now();
        self.running
            .insert((host.to_owned(), step.clone()), Running { began: now, told: now, bar, detail: String::new() });
    }

    fn ended(&mut self, host: &str, step: &Message) {
        if let Some(bar) = self.running.remove(&(host.to_owned(), step.clone())).and_then(|running| running.bar) {
            bar.finish_and_clear();
        }
    }

    fn print(&self, text: &str) {
        let text = self.style.hanging(STEP, text);
        match &self.live {
            // A bar that is drawn must be lifted for the line.
            Some(live) => live.suspend(|| (self.print_line)(&text)),
            None => (self.print_line)(&text),
        }
    }

    /// How the last switchover went, if there was one.
    pub fn moved(&self) -> Option<&Moved> {
        self.moved.as_ref()
    }

    /// Where the time went: the phases, and the longest steps.
    pub fn times(&self) -> String {
        let mut text = String::new();
        let took = |ms: u64| self.style.translate(seconds(format!("{:>5}.{}", ms / 1000, ms % 1000 / 100)));
        let ends = self.phases.iter().skip(1).map(|(_, began, _)| *began).chain([Instant::now()]);
        for ((name, began, asked), end) in self.phases.iter().zip(ends) {
            let ms = millis(end.duration_since(*began).saturating_sub(*asked));
            let _ = writeln!(text, "  {}  {}", took(ms), self.style.translate(phase(name)));
        }
        let mut longest: Vec<&(String, Message, u64)> = self.times.iter().filter(|(.., ms)| *ms >= 1000).collect();
        longest.sort_by_key(|(.., ms)| std::cmp::Reverse(*ms));
        if !longest.is_empty() {
            let _ = writeln!(text, "  {}", self.style.translate(msg!("Slowest steps:")));
        }
        for (host, step, ms) in longest.iter().take(8) {
            let _ = writeln!(text, "  {}  {}", took(*ms), on_host(self.style, host, step));
        }
        text
    }
}

/// Describes a completed switchover.
pub fn moved(moved: &Moved) -> Message {
    let hundredths = |ms: u64| seconds(format!("{}.{:02}", ms / 1000, ms % 1000 / 10));
    let pause = moved.gap_ms.map_or_else(
        || msg!("the write pause was not measured"),
        |ms| msg!("writes paused for {duration}", duration = hundredths(ms)),
    );
    msg!(
        "switched over from {from} to {to}: {pause}; all members were healthy again after {duration}",
        from = moved.from,
        to = moved.to,
        duration = hundredths(moved.redundant_ms)
    )
}

/// Returns the heading of a phase. Its name is an identifier of the JSON output.
fn phase(name: &str) -> Message {
    match name {
        "observe" | "look" => msg!("Checking the hosts"),
        "build" => msg!("Building programs"),
        "fetch" => msg!("Fetching software"),
        "write" => msg!("Writing the offline bundle"),
        "install" => msg!("Preparing the hosts"),
        "activate" => msg!("Applying changes"),
        "verify" => msg!("Verifying the cluster"),
        "destroy" => msg!("Removing the cluster"),
        other => Message::verbatim(other),
    }
}

fn seconds(number: impl Display) -> Message {
    msg!("{number} s")
}

fn tenths(ms: u64) -> Message {
    seconds(format!("{}.{}", ms / 1000, ms % 1000 / 100))
}

/// Returns a step, after the name of its host if it runs on a single one.
fn on_host(style: Style, host: &str, step: &Message) -> String {
    let step = plain(&style.translate(step));
    if host.is_empty() { step } else { format!("{host}: {step}") }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;
    use crate::message::Language;

    fn shown(language: Language) -> String {
        let lines = RefCell::new(Vec::new());
        let print = |line: &str| lines.borrow_mut().push(line.to_owned());
        let mut progress = Progress::new(Style { language, ..Style::default() }, false, print);
        let step = msg!("requesting the switchover from {leader} to {candidate}", leader = "db02", candidate = "db01");
        let label = msg!("running a checkpoint");
        for event in [
            Event::Approved { ms: 0, actions: 4 },
            Event::Phase { name: "activate" },
            Event::Done { host: "db03".to_owned(), step, ms: 1250 },
            Event::ActionDone { id: "db02/postgresql/switchover".to_owned(), label, ms: 2000 },
            Event::Waiting { until: msg!("the cluster to have a leader"), missing: Vec::new(), ms: 5100 },
            Event::Failed { host: String::new(), step: msg!("running a checkpoint"), ms: 0 },
        ] {
            progress.show(&event);
        }
        let times = progress.times();
        lines.borrow().join("\n") + "\n" + times.split_once('\n').unwrap().1
    }

    #[test]
    fn progress_is_translated_and_the_host_stands_apart() {
        assert_eq!(
            shown(Language::English).lines().collect::<Vec<_>>(),
            [
                "Applying changes",
                "  ok   db03: requesting the switchover from db02 to db01 1.2 s",
                "  done 1/4 running a checkpoint 2.0 s",
                "  ...  still waiting for the cluster to have a leader (5 s)",
                "  FAIL running a checkpoint 0.0 s",
                "  Slowest steps:",
                "      1.2 s  db03: requesting the switchover from db02 to db01",
            ]
        );
        assert_eq!(
            shown(Language::Japanese).lines().collect::<Vec<_>>(),
            [
                "変更の適用",
                "  成功 db03: db02 から db01 へのスイッチオーバーの要求 1.2 秒",
                "  完了 1/4 チェックポイントの実行 2.0 秒",
                "  ...  リーダーが決まるのを待機中（5 秒）",
                "  失敗 チェックポイントの実行 0.0 秒",
                "  時間のかかったステップ:",
                "      1.2 秒  db03: db02 から db01 へのスイッチオーバーの要求",
            ]
        );
    }
}
