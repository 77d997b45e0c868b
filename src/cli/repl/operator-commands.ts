import { isRunId, type MeshOperations } from '../../node/control.ts'
import { jobsText } from '../mesh/jobs/mesh-jobs.ts'
import { jobText, latestJob } from '../mesh/jobs/show-job.ts'
import { fsckText } from '../files/fsck.ts'
import { describePeers } from '../mesh/mesh-report.ts'
import { describeReport } from '../mesh/mesh-status.ts'

export interface OperatorCommand {
  help: string
  /** @param argument the text after the command's name. @returns the text to print */
  run: (mesh: MeshOperations, argument: string, signal: AbortSignal) => Promise<string>
}

/** Dot commands that print the CLI's reports in the REPL and in notebooks. */
export const OPERATOR_COMMANDS: Readonly<Record<string, OperatorCommand>> = {
  status: {
    help: 'Show the peers, the leader and the replication state',
    run: async (mesh, _argument, signal) => describeReport(await mesh.report({ signal })),
  },
  report: {
    help: 'Show disk, replicas and load of each peer',
    run: async (mesh, _argument, signal) => describePeers(await mesh.report({ signal })),
  },
  jobs: {
    help: 'List running and recent jobs',
    run: async (mesh, _argument, signal) => await jobsText(mesh, signal),
  },
  job: {
    help: 'Show the history of a job: .job, .job 1f0c9a2b3d4e/7; without its id, the latest',
    run: async (mesh, argument, signal) => {
      const jobId = argument === '' ? await latestJob(mesh, signal) : argument
      return await jobText(mesh, jobId, !isRunId(jobId), signal)
    },
  },
  fsck: {
    help: 'Check the replication of files: .fsck, .fsck /data',
    run: async (mesh, argument, signal) => await fsckText(mesh, argument === '' ? '/' : argument, signal),
  },
}
