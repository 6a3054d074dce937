//! The recovery target of a restore.

use jiff::Timestamp;
use jiff::fmt::strtime;

use crate::backup::BackupError;

/// The accepted formats of a time. PostgreSQL writes the UTC offset as `+09` or `+05:30`, and `date` writes `+0900`.
const FORMATS: [&str; 4] = ["%F %T%.f %:::z", "%F %T%.f %z", "%F %R %:::z", "%F %R %z"];

/// No time zone is 15 hours or more away from UTC.
const OFFSET_LIMIT: i32 = 15 * 3600;

/// The state that a restore returns to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// A point in time, as a PostgreSQL timestamp in UTC.
    Time(String),
    /// The end of the WAL archive.
    Latest,
    /// The data from before the last restore.
    Undo,
}

impl Target {
    /// Parses a past time with its UTC offset.
    pub fn time(text: &str) -> Result<Self, BackupError> {
        let normalized = text.trim().replace("UTC", "Z").replace('Z', "+00").replacen('T', " ", 1);
        let time = FORMATS
            .iter()
            .find_map(|format| strtime::parse(format, &normalized).ok())
            .filter(|parsed| parsed.offset().is_some_and(|offset| offset.seconds().abs() < OFFSET_LIMIT))
            .and_then(|parsed| parsed.to_timestamp().ok());
        match time {
            Some(time) if time > Timestamp::now() => Err(BackupError::FutureTime(text.to_owned())),
            Some(time) if time >= Timestamp::UNIX_EPOCH => Ok(Self::Time(time.strftime("%F %T%.6f+00").to_string())),
            _ => Err(BackupError::InvalidTime(text.to_owned())),
        }
    }

    /// Parses a time such as `10 minutes ago`. Returns `None` for any other text.
    pub fn relative(text: &str, now: Timestamp) -> Option<Self> {
        let duration = humantime::parse_duration(text.trim().to_lowercase().strip_suffix(" ago")?).ok()?;
        let time = now.checked_sub(duration).ok().filter(|time| *time >= Timestamp::UNIX_EPOCH)?;
        Some(Self::Time(time.strftime("%F %T.000000+00").to_string()))
    }

    /// Reads the result of [`Self::as_str`].
    pub fn stored(text: &str) -> Self {
        [Self::Latest, Self::Undo]
            .into_iter()
            .find(|word| word.as_str() == text)
            .unwrap_or_else(|| Self::Time(text.to_owned()))
    }

    /// Returns the target as the restore script takes it.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Time(time) => time,
            Self::Latest => "latest",
            Self::Undo => "undo",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{BackupError, Target};

    #[test]
    fn a_time_is_converted_to_utc() {
        for (text, utc) in [
            ("2026-12-01 14:03:00+09:00", "2026-12-01 05:03:00.000000+00"),
            ("2026-12-01T05:03:00.5Z", "2026-12-01 05:03:00.500000+00"),
            ("2026-12-01 00:03:00-05:00", "2026-12-01 05:03:00.000000+00"),
            // As PostgreSQL, `date` and `quorate backup list` write it.
            ("2026-12-01 14:02:29.254437+09", "2026-12-01 05:02:29.254437+00"),
            ("2026-12-01 05:02:29+00", "2026-12-01 05:02:29.000000+00"),
            ("2026-12-01 14:03:00+0900", "2026-12-01 05:03:00.000000+00"),
            ("2026-12-01 10:33:00 +0530", "2026-12-01 05:03:00.000000+00"),
            ("2026-12-01 05:03:00.1234569Z", "2026-12-01 05:03:00.123456+00"),
            ("2026-12-01 14:03+09:00", "2026-12-01 05:03:00.000000+00"),
            ("2026-12-01 05:03Z", "2026-12-01 05:03:00.000000+00"),
            ("2026-12-01 05:03:00 UTC", "2026-12-01 05:03:00.000000+00"),
        ] {
            assert_eq!(Target::time(text).unwrap().as_str(), utc, "{text}");
        }
        for text in [
            "2026-12-01 14:03:00",
            "14:03",
            "2026-12-01 14-03",
            "26-12-01 14:03:00Z",
            "2026-02-30 14:03:00Z",
            "yesterday",
            "2026-12-01 14:03:00+9",
            "2026-13-01 14:03:00Z",
            "2026-12-01 14:03:00+25:00",
            "2026-12-01 14:03:00+é9",
            "2026-12-01 14:03:00+09é",
        ] {
            assert!(matches!(Target::time(text), Err(BackupError::InvalidTime(_))), "{text}");
        }
    }

    #[test]
    fn a_relative_time_counts_from_now() {
        let relative = |text| Target::relative(text, "2026-12-01T05:03:00.5Z".parse().unwrap());
        for (text, utc) in
            [("10 minutes ago", "12-01 04:53"), (" 1 Day ago", "11-30 05:03"), ("1h 30min ago", "12-01 03:33")]
        {
            assert_eq!(relative(text).unwrap().as_str(), format!("2026-{utc}:00.000000+00"));
        }
        for text in ["10 minutes", "10 ago", "-1 hour ago", " ago", "99999 years ago", "100 years ago"] {
            assert_eq!(relative(text), None, "{text}");
        }
    }

    #[test]
    fn a_time_in_the_future_is_refused() {
        assert!(matches!(Target::time("2999-01-01 00:00:00Z"), Err(BackupError::FutureTime(_))));
    }
}
