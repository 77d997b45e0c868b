import { sleep, toWire, type Logger, type PeerId, type Transport } from '../../../base/index.ts'
import { ASYNC_CALLS, attemptKey, callsCounted, type CallReport } from '../../../rdd/index.ts'

export interface CallReportsPorts {
  transport: Transport
  leader(): PeerId | undefined
  /** Aborts when the executor closes. */
  signal: AbortSignal
  log: Logger
}

/** The reports of a peer's workers wait this long for each other. */
const LINGER_MS = 200

/**
 * Forwards to the leader how many calls the running tasks have made. A report replaces the earlier one of its attempt,
 * so one that is lost is not sent again.
 */
export class CallReports {
  readonly #ports: CallReportsPorts
  readonly #unsent = new Map<string, CallReport>()
  #isSending = false

  constructor(ports: CallReportsPorts) {
    this.#ports = ports
  }

  add(report: CallReport): void {
    this.#unsent.set(`${report.jobId} ${attemptKey(report.id)}`, report)
    if (!this.#isSending) void this.#send()
  }

  async #send(): Promise<void> {
    const { transport, signal, log } = this.#ports
    this.#isSending = true
    try {
      await sleep(LINGER_MS, { signal })
      const tasks = [...this.#unsent.values()]
      this.#unsent.clear()
      const leader = this.#ports.leader()
      const options = { signal, timeoutMs: ASYNC_CALLS.reportEveryMs }
      if (leader !== undefined) await transport.call(leader, callsCounted, { tasks }, options)
    } catch (error) {
      log.debug({ error: toWire(error) }, 'could not report the calls of tasks')
    } finally {
      this.#isSending = false
    }
  }
}
