//! The Japanese of what findings and plans say, found by their English: so the places that say something know one language alone, and logs and
//! JSON stay as they are.

use std::sync::LazyLock;

use super::Style;

/// All English texts, each followed by its Japanese.
const SOURCE: &str = concat!(
    include_str!("texts.ja.txt"),
    include_str!("texts.ja/backup.txt"),
    include_str!("texts.ja/commands.txt"),
    include_str!("texts.ja/plans.txt"),
);

/// The texts, those with the most fixed letters first.
static TEXTS: LazyLock<Vec<Text>> = LazyLock::new(|| {
    let lines = SOURCE.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines: Vec<&'static str> = lines.collect();
    let pairs = lines.chunks_exact(2).filter_map(|pair| Some((pair.first()?, pair.last()?)));
    let mut texts: Vec<Text> = pairs.map(|(english, japanese)| Text::new(english, japanese.trim_start())).collect();
    texts.sort_by_key(|text| std::cmp::Reverse(text.fixed));
    texts
});

/// A text with gaps for what changes.
struct Text {
    parts: Vec<Part>,
    /// How many letters are fixed.
    fixed: usize,
    japanese: &'static str,
}

/// A part of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Fixed(&'static str),
    Word,
    /// Words with commas between them.
    Names,
    Piece,
    Anything,
    /// Another text.
    Text,
}

/// How gaps are written.
const GAPS: [(&str, Part); 5] =
    [("{w}", Part::Word), ("{,}", Part::Names), ("{}", Part::Piece), ("{…}", Part::Anything), ("{*}", Part::Text)];

impl Text {
    fn new(english: &'static str, japanese: &'static str) -> Self {
        let (mut parts, mut rest) = (Vec::new(), english);
        while !rest.is_empty() {
            let gaps = GAPS.iter().filter_map(|(mark, part)| Some((rest.find(mark)?, mark.len(), *part)));
            let (at, length, gap) = gaps.min_by_key(|(at, ..)| *at).unwrap_or((rest.len(), 0, Part::Anything));
            let (before, behind) = rest.split_at(at);
            parts.extend((!before.is_empty()).then_some(Part::Fixed(before)));
            parts.extend((length > 0).then_some(gap));
            rest = behind.get(length..).unwrap_or_default();
        }
        let fixed = parts.iter().map(|part| if let Part::Fixed(text) = part { text.len() } else { 0 }).sum();
        Self { parts, fixed, japanese }
    }

    /// The Japanese of an English text, if it is this one.
    fn translate(&self, english: &str, depth: usize) -> Option<String> {
        let found = captures(english, &self.parts)?.into_iter().map(|(part, value)| match part {
            Part::Text => within(value, depth),
            Part::Piece => Some(piece(value)),
            _ => Some(value.to_owned()),
        });
        let found: Vec<String> = found.collect::<Option<_>>()?;
        // `{2} は {1} です`: what stands in a gap may itself look like one.
        let mut parts = self.japanese.split('{');
        let mut japanese = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let gap = part.split_once('}').and_then(|(number, rest)| Some((number.parse::<usize>().ok()?, rest)));
            match gap.and_then(|(number, rest)| Some((found.get(number.checked_sub(1)?)?, rest))) {
                Some((value, rest)) => japanese.extend([value, rest]),
                None => japanese.extend(["{", part]),
            }
        }
        Some(japanese)
    }
}

/// What stands in the gaps of a text, if it fits.
fn captures<'t>(text: &'t str, parts: &[Part]) -> Option<Vec<(Part, &'t str)>> {
    let Some((part, rest)) = parts.split_first() else { return text.is_empty().then(Vec::new) };
    if let Part::Fixed(fixed) = part {
        return captures(text.strip_prefix(fixed)?, rest);
    }
    let ends: Vec<usize> = match rest.first() {
        Some(Part::Fixed(next)) => text.match_indices(*next).map(|(at, _)| at).collect(),
        _ => vec![text.len()],
    };
    ends.into_iter().filter(|end| *end > 0).find_map(|end| {
        let (here, behind) = text.split_at(end);
        let fits = match part {
            Part::Word => !here.contains(' '),
            Part::Names => here.split(", ").all(|name| !name.contains(' ')),
            Part::Piece => !here.contains("; "),
            _ => true,
        };
        let mut all = fits.then(|| captures(behind, rest))??;
        all.insert(0, (*part, here));
        Some(all)
    })
}

/// What changes in a text: `nobody` and the like are said in Japanese; names, numbers and what other programs say stay.
fn piece(english: &str) -> String {
    let is_same = |text: &&Text| matches!(text.parts.as_slice(), [Part::Fixed(fixed)] if *fixed == english);
    match TEXTS.iter().find(is_same) {
        Some(text) => text.japanese.to_owned(),
        None if english.split(" and ").all(|name| !name.contains(' ')) => english.replace(" and ", " と "),
        None => english.to_owned(),
    }
}

/// How deep texts stand in texts: one in a gap of another that stands in a gap itself.
const DEPTH: usize = 3;
/// How many joined texts are looked at one by one.
const JOINED: usize = 16;

/// Returns the Japanese of a text, or of several that are joined.
pub fn translated(english: &str) -> Option<String> {
    within(english, DEPTH)
}

fn within(english: &str, depth: usize) -> Option<String> {
    let depth = depth.checked_sub(1)?;
    joined(english, "; ", "。", depth).or_else(|| joined(english, ", ", "、", depth))
}

/// Translates texts one after the other. Some have the joint within them: the shortest that fit are taken, as long as the rest fits too.
fn joined(english: &str, joint: &str, japanese_joint: &str, depth: usize) -> Option<String> {
    let one = |text: &str| TEXTS.iter().find_map(|known| known.translate(text, depth));
    let mut starts = vec![0];
    starts.extend(english.match_indices(joint).map(|(at, _)| at + joint.len()));
    if starts.len() > JOINED {
        return one(english);
    }
    let ends: Vec<usize> = starts.iter().skip(1).map(|start| start - joint.len()).chain([english.len()]).collect();
    // From each start on, the last one first.
    let mut known: Vec<Option<String>> = vec![Some(String::new())];
    for (at, start) in starts.iter().enumerate().rev() {
        let behind = known.iter().rev().zip(&ends[at..]);
        let found = behind.filter_map(|(rest, end)| Some((rest.as_ref()?, english.get(*start..*end)?)));
        let mut found = found.filter_map(|(rest, here)| Some((rest, one(here)?)));
        let whole = found.next().map(
            |(rest, here)| {
                if rest.is_empty() { here } else { format!("{here}{japanese_joint}{rest}") }
            },
        );
        known.push(whole);
    }
    known.pop()?
}

impl Style {
    /// Returns a text as it is said there: in Japanese if that is the locale and the text is known, with commands that name the inventory.
    pub fn said(self, english: &str) -> String {
        let japanese = if self.japanese { translated(english) } else { None };
        self.completed(japanese.as_deref().unwrap_or(english))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_found_with_what_changes_in_it() {
        let said = |text: &str| translated(text).unwrap_or_else(|| panic!("no Japanese of {text}"));
        assert_eq!(said("db01 leads, term 5, agreed by 3 of 3"), "db01 がリーダーです（term 5、3 台中 3 台が一致）");
        assert_eq!(
            said("timelines differ: db01 on 5 (leader), db02 on 4 (replica)"),
            "タイムラインが一致しません。db01 は 5（leader）、db02 は 4（replica）"
        );
        assert_eq!(
            said("paused, so that no failover happens: db01, db02; without a leader's lock: db02"),
            "自動フェイルオーバーが一時停止中です（db01, db02）。リーダーのロックがありません（db02）"
        );
        // The same of several nodes.
        assert_eq!(
            said("db01 has work_mem = 4MB, the inventory 16MB; db02 has work_mem = 4MB, the inventory 16MB"),
            "db01 の work_mem は 4MB です（インベントリは 16MB）。db02 の work_mem は 4MB です（インベントリは 16MB）"
        );
        // One that has the joint in it, behind another.
        let two = "no restart: PostgreSQL takes it over as it runs; no restart; sessions and statements that the new limit does not allow end";
        assert!(said(two).ends_with("反映されます。再起動はありません。新しい制限を超える接続とクエリは切れます"));
        assert_eq!(said("role replicate is not there"), "ロール replicate がありません");
        assert_eq!(said("192.0.2.9 is on db01 and db02 at once"), "192.0.2.9 を、db01 と db02 が同時に持っています");
        assert_eq!(
            said("there is no backup yet; one began 3 min ago"),
            "バックアップはまだありません。3 分前に、新しいバックアップが始まっています"
        );
    }

    #[test]
    fn what_is_not_known_stays_as_it_is() {
        assert_eq!(translated("db01 sings"), None);
        assert_eq!(translated("without a leader's lock: db02; db02 sings"), None);
        // What another program says is no text of ours.
        let told = translated("db03 could not be asked: connect to host 192.0.2.1: timed out; giving up").unwrap();
        assert_eq!(told, "db03 に問い合わせできませんでした: connect to host 192.0.2.1: timed out; giving up");
    }

    #[test]
    fn a_long_text_of_a_host_takes_no_time() {
        let began = std::time::Instant::now();
        let told = format!("db01 could not be asked: {}", "a: b (c); d: e (f), ".repeat(60));
        assert!(translated(&told).is_some_and(|text| text.starts_with("db01 に問い合わせ")));
        assert!(began.elapsed() < std::time::Duration::from_secs(5), "{:?}", began.elapsed());
    }

    #[test]
    fn each_japanese_has_what_changes_in_its_text() {
        let lines = SOURCE.lines().filter(|line| !line.is_empty() && !line.starts_with(['#', ' ']));
        let mut once = std::collections::BTreeSet::new();
        lines.for_each(|line| assert!(once.insert(line), "it stands there twice: {line}"));
        for text in TEXTS.iter() {
            let gaps = text.parts.iter().filter(|part| !matches!(part, Part::Fixed(_))).count();
            let taken = (1..=9).filter(|number| text.japanese.contains(&format!("{{{number}}}"))).count();
            assert_eq!(gaps, taken, "{}", text.japanese);
            assert!(!text.japanese.is_ascii() || text.japanese == "pg_hba.conf: {1}", "{}", text.japanese);
        }
    }
}
