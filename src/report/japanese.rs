//! What actions do, and the last line of a plan, in Japanese.

use std::fmt::Write as _;

use crate::plan::{Impact, Summary, Verb};

/// Says what an action does.
pub(super) const fn verb(verb: Verb) -> &'static str {
    match verb {
        Verb::Prepare => "パッケージ、アカウント、ディレクトリ、プログラムを用意します",
        Verb::Write => "ファイルを書き換えます。再起動も再読み込みもありません",
        Verb::Start => "サービスを起動します",
        Verb::Join => "クラスタのメンバーとして追加します",
        Verb::Bootstrap => "データベースを作成します",
        Verb::Sql => "ロールとデータベースを作成、変更します",
        Verb::Unmanage => "ロールとデータベースを管理対象から外します。削除はしません",
        Verb::EnableAuth => "ユーザーを作成し、ログインを必須にします",
        Verb::DisableAuth => "ログインを不要にします（証明書は引き続き必要です）",
        Verb::Compact => "そのデータベースを小さくし、アラームを解除します",
        Verb::Reset => "`ALTER SYSTEM` で設定された値を取り消し、インベントリの値に戻します",
        Verb::Reload => "設定を読み直します",
        Verb::Restart => "サービスを再起動します",
        Verb::Patch => "クラスタ共通の設定（DCS）を変更します",
        Verb::PauseRestart => "Patroni を再起動します。PostgreSQL は動き続けます",
        Verb::Resume => "一時停止を解除します",
        Verb::Pause => "一時停止します。解除するまで、自動フェイルオーバーはしません",
        Verb::Reinit => "レプリカのデータを、リーダーのコピーに置き換えます",
        Verb::Upgrade => "PostgreSQL のパッケージを新しくします。再起動までは、動いているものがそのまま動き続けます",
        Verb::RestartDatabase => "PostgreSQL を再起動します",
        Verb::Switchover => "リーダーを別のノードに移します",
        Verb::Failover => "レプリカを強制的にリーダーにします",
        Verb::Leave => "ノードのサービスを止め、クラスタから外します",
        Verb::Recover => "データが残っているメンバー 1 台で再開します",
        Verb::Restore => "全ノードのデータを、指定した時点のものに置き換えます",
        Verb::Remove => "インベントリからなくなったサービスとファイルを取り除きます",
    }
}

/// Says what an impact means to clients.
pub(super) const fn impact(impact: Impact) -> &'static str {
    match impact {
        Impact::None => "クライアントへの影響はありません",
        Impact::Reload => "接続は切れません",
        Impact::RestartReplica => "レプリカでの読み取りが切れることがあります。書き込みは続きます",
        Impact::Switchover => {
            "書き込みが数秒止まります。元のリーダーへの接続か、VIP を持っていたノードを通る接続が切れます"
        }
        Impact::RestartLeader => "書き込みが数秒止まり、リーダーへの接続がすべて切れます",
        Impact::Outage => "サービスがしばらく止まるか、クライアントの接続先を変える必要があります",
        Impact::DestroysData => "データが消えます",
    }
}

/// Says the last line of a plan.
pub(super) fn sum(summary: &Summary) -> String {
    let Summary { actions, files, reloads, restarts, switchovers, impact, write_pause_s } = summary;
    let mut text = format!(
        "操作 {actions} 件、ファイル {files} 個、再読み込み {reloads} 回、再起動 {restarts} 回、スイッチオーバー {switchovers} 回。影響: {impact}（{}）",
        self::impact(*impact)
    );
    if let Some((least, most)) = write_pause_s {
        let _ = write!(text, "。書き込みの停止は {least}～{most} 秒ほどです");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_go_on_as_they_begin() {
        assert!(sum(&Summary { write_pause_s: Some((1, 6)), ..Summary::default() }).ends_with("1～6 秒ほどです"));
        assert!(Verb::WORDS.iter().filter_map(|word| Verb::of_word(word)).all(|one| verb(one).contains("ます")));
    }
}
