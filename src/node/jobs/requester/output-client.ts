import { systemClock } from '../../../base/index.ts'
import { formatTaskOutput, JobOutput, taskOutput, type TaskOutput } from '../../../rdd/client.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'

/** Receives the lines that tasks print, and shows them for `JobClient`. Lines of jobs that have ended are dropped. */
export class OutputClient {
  readonly #access: MeshAccess
  readonly #nameOf: (jobId: string) => string | undefined
  readonly #show: (output: TaskOutput) => void
  /** Job → its lines. Only jobs whose tasks have printed. */
  readonly #jobs = new Map<string, JobOutput>()

  /** @param nameOf gives the name of an open job; undefined for others, whose lines are dropped */
  constructor(
    access: MeshAccess,
    nameOf: (jobId: string) => string | undefined,
    show: (output: TaskOutput) => void = toStderr,
  ) {
    this.#access = access
    this.#nameOf = nameOf
    this.#show = show
  }

  start(): void {
    this.#access.handle(taskOutput, ({ head }) => {
      const { jobId, peer, peerName, printed } = head
      const name = this.#nameOf(jobId)
      if (name === undefined) return {}
      const nowMs = systemClock.nowMs()
      const job = this.#jobs.getOrInsertComputed(
        jobId,
        () => new JobOutput({ jobId, name }, nowMs, this.#show),
      )
      for (const { id, lines } of printed) {
        const { stage, partition, attempt } = id
        const source = { jobId, name, stage, partition, attempt, peer, peerName }
        for (const line of lines) {
          if ('suppressed' in line) job.take({ type: 'suppressed', lines: line.suppressed, ...source }, nowMs)
          else job.take({ type: 'line', ...line, ...source }, nowMs)
        }
      }
      return {}
    })
  }

  /** Ends the output of a job that is over. */
  end(jobId: string): void {
    this.#jobs.get(jobId)?.end()
    this.#jobs.delete(jobId)
  }
}

function toStderr(output: TaskOutput): void {
  process.stderr.write(`${formatTaskOutput(output)}\n`)
}
