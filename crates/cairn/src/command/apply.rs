//! `cairn apply`.

use super::common::session;
use crate::{
    apply::{self, Progress, RunOptions},
    arguments::ApplyCommand,
    output::{Output, words},
};

pub async fn run(command: ApplyCommand, output: Output) -> anyhow::Result<()> {
    let declarations = apply::read_file(&command.file, &|name| std::env::var_os(name))?;
    if declarations.is_empty() {
        output.note(&format!("note: {} declares nothing", command.file.display()));
    }
    if command.connection.secret_file.is_none() {
        session::wait_for_credentials(&command.connection.access).await;
    }
    let client = session::open_for_users(&command.connection)?.client;
    let mut count = 0;
    let mut print = |progress: Progress<'_>| match progress {
        Progress::Step(step) => {
            count += 1;
            output.show(step, ToString::to_string)
        }
        Progress::Warning(warning) => {
            output.warning(warning);
            Ok(())
        }
    };
    let options = RunOptions { plan: command.plan, confirm: &command.confirm };
    apply::run(&client, &declarations, options, &mut print).await?;
    if !output.json {
        output.show(&(), |()| match (count, command.plan) {
            (0, _) => "no changes".to_owned(),
            (_, true) => format!("{} planned", words::format_count(count, "change")),
            (_, false) => format!("{} made", words::format_count(count, "change")),
        })?;
    }
    Ok(())
}
