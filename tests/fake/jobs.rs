//! The node program's jobs. A job ends after [`World::job_seconds`] in the state [`World::job_result`], and its output is empty.

use quorate::cluster::NodeName;
use quorate::protocol::{JobOperation, JobProgress, JobState, JobStatus, Response};

use super::World;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Job {
    pub(crate) key: String,
    ends: f64,
    result: JobState,
}

impl World {
    pub(super) fn serve_job(&mut self, host: &NodeName, operation: JobOperation) -> Response {
        match &operation {
            JobOperation::Start { name, definition, .. } if name == "restore" => {
                self.start_restore_job(host, &definition.key);
            }
            JobOperation::Forget { name } if name == "restore" => self.forget_restore_job(host),
            JobOperation::Start { name, .. } if name == "upgrade" => self.start_pg_upgrade(),
            JobOperation::Forget { name } if name == "upgrade" => self.end_pg_upgrade(true),
            JobOperation::Start { name, .. } if name == "site-rejoin" => self.keep_site_data(),
            _ => {}
        }
        let jobs = &mut self.machines.get_mut(host).unwrap().jobs;
        let selected = match operation {
            JobOperation::List => None,
            JobOperation::Status { name } => Some(name),
            JobOperation::Start { name, definition, .. } => {
                let job = Job { key: definition.key, ends: self.clock + self.job_seconds, result: self.job_result };
                jobs.entry(name.clone()).or_insert(job);
                Some(name)
            }
            JobOperation::Forget { name } => {
                jobs.remove(&name);
                Some(name)
            }
            JobOperation::Cancel { .. } => panic!("the fake does not know how to cancel a job"),
        };
        let jobs = jobs.iter().filter(|(name, _)| selected.as_ref().is_none_or(|selected| selected == *name));
        let status = |(name, job): (&String, &Job)| JobStatus {
            name: name.clone(),
            key: job.key.clone(),
            state: if self.clock < job.ends { JobState::Running } else { job.result },
            progress: Some(JobProgress { phase: "build".to_owned(), bytes_done: Some(5_000_000), bytes_total: None }),
            log: "the fake said so\n".to_owned(),
        };
        Response::Jobs(jobs.map(status).collect())
    }
}
