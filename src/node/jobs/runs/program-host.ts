import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { ignoring, sleep, toWire, withDeadline, type ErrorCode, type Logger } from '../../../base/index.ts'
import type { FileClient } from '../../../dht/index.ts'
import { runVariables } from '../../run-identity.ts'
import type { MeshLog } from '../../log/mesh-log.ts'
import { attemptNumber, countOutcomes, openAttempt } from '../../log/runs/run-state.ts'
import type { RunsCommand } from '../../log/runs/runs-command.ts'
import { type AttemptEnd, type RunRecord } from '../../messages/run-messages.ts'
import type { BundleCache } from '../../packages/bundle-cache.ts'
import { decryptVariables } from '../encrypted-variables.ts'
import { RUN_LIMITS, RUNS } from '../../run-config.ts'
import { OutputWriter } from './output-writer.ts'
import { runProgramProcess } from './program-process.ts'
import { segmentsOf } from './run-output.ts'
import { loadProgram } from './stored-program.ts'

export interface ProgramHostParts {
  self: string
  meshId: string
  meshLog: Pick<MeshLog, 'state' | 'onApplied' | 'onRestored' | 'proposeRuns'>
  files: Pick<FileClient, 'get' | 'ls' | 'put' | 'rm'>
  bundles: Pick<BundleCache, 'acquireCopy'>
  /** How a program on this machine connects to this peer. */
  location(): { address: string; keyFile: string }
  log: Logger
}

/** No other peer could start the program either. After any other error, the run is restarted. */
const PERMANENT: readonly ErrorCode[] = ['NOT_FOUND', 'PLAN_INVALID', 'PACKAGE_MISSING', 'TOO_LARGE']

/**
 * Runs submitted programs on this peer. It watches the log, starts a process for each *attempt* (one try at running a
 * program) that is assigned to the peer, and stops it when the log ends the attempt. It logs `begin` first, so a
 * restarted peer never runs the same attempt twice.
 */
export class ProgramHost {
  readonly #parts: ProgramHostParts
  readonly #token = randomBytes(8).toString('hex')
  /** By run and attempt. An entry stays until its process is gone and the log has ended the attempt. */
  readonly #attempts = new Map<string, { over: AbortController; finished: Promise<void> }>()
  readonly #stopped = new AbortController()

  constructor(parts: ProgramHostParts) {
    this.#parts = parts
  }

  start(): void {
    const { meshLog } = this.#parts
    meshLog.onApplied(({ part }) => {
      if (part === 'runs') this.#reconcile()
    })
    meshLog.onRestored(() => this.#reconcile())
    this.#reconcile()
  }

  /** Kills the programs and reports nothing, as a crash would, so that they restart. Resolves when they are gone. */
  async stop(): Promise<void> {
    this.#stopped.abort()
    await Promise.all(this.#attempts.values().map(({ finished }) => finished))
  }

  #reconcile(): void {
    if (this.#stopped.signal.aborted) return
    const { meshLog, self } = this.#parts
    const own = meshLog.state.runs.list().filter(run => openAttempt(run)?.peer === self)
    const current = new Map(own.map(run => [`${run.jobId} ${attemptNumber(run)}`, run]))
    for (const [key, { over }] of this.#attempts) if (!current.has(key)) over.abort()
    for (const [key, run] of current) {
      if (this.#attempts.has(key)) continue
      const over = new AbortController()
      const finished = this.#host(run, attemptNumber(run), over.signal).finally(() =>
        this.#attempts.delete(key),
      )
      this.#attempts.set(key, { over, finished })
    }
  }

  /** Never rejects. */
  async #host(run: RunRecord, attempt: number, over: AbortSignal): Promise<void> {
    const { files, log } = this.#parts
    const { jobId } = run
    const signal = AbortSignal.any([over, this.#stopped.signal])
    if (await this.#report({ type: 'begin', jobId, attempt, token: this.#token }, signal)) {
      log.info({ run: jobId, name: run.name, attempt }, 'starting a submitted program')
      const output = new OutputWriter({ runId: jobId, attempt }, files, log)
      const end = await this.#execute(run, attempt, output, over).catch(async (error: unknown) => {
        const { code, message } = toWire(error)
        const outcome = PERMANENT.includes(code) ? 'failed' : 'lost'
        // Otherwise all restarts are used up before the holders of its files are back.
        const pauseMs = RUN_LIMITS.retryMs * (countOutcomes(run, 'lost') + 1)
        if (outcome === 'lost') await sleep(pauseMs, { signal }).catch(() => undefined)
        return { outcome, reason: `it could not start: ${message}` } satisfies AttemptEnd
      })
      end.reason &&= end.reason.slice(0, RUN_LIMITS.reasonMax)
      await output.close(this.#stopped.signal)
      log.info({ run: jobId, attempt, ...end }, 'a submitted program has ended')
      await this.#report({ type: 'end', jobId, attempt, end }, signal)
    }
    // A refusal may arrive before the entries that explain it.
    while (!signal.aborted) await sleep(RUNS.retryMs, { signal }).catch(() => undefined)
  }

  async #execute(
    run: RunRecord,
    attempt: number,
    output: OutputWriter,
    over: AbortSignal,
  ): Promise<AttemptEnd> {
    const { files, bundles, meshId } = this.#parts
    const { jobId: id, program, scheduledMs, earlierAttempts = 0 } = run
    const stopped = this.#stopped.signal
    const signal = AbortSignal.any([over, stopped])
    using reading = withDeadline('reading a submitted program', RUNS.requestTimeoutMs, signal)
    // The output of an attempt goes when the run no longer lists it.
    for (const segment of earlierAttempts === 0 ? [] : await segmentsOf(id, files, reading))
      if (segment.attempt <= earlierAttempts)
        await files.rm(segment.path, { skipTrash: true, signal: reading }).catch(ignoring('NOT_FOUND'))
    const { file, args, packages, named, timeoutMs, runtimeEnv } = await loadProgram(files, program, {
      signal: reading,
    })
    const { variables, timeZone } = decryptVariables(runtimeEnv, program.variablesKey)
    using copy = await bundles.acquireCopy(runtimeEnv.bundle, packages, signal)
    signal.throwIfAborted()
    const forTasks = {
      ...variables,
      ...runVariables({ id, attempt, scheduledAt: new Date(scheduledMs) }, meshId),
    }
    const { address, keyFile } = this.#parts.location()
    const end = await runProgramProcess({
      file: join(copy.root, file),
      args,
      cwd: copy.cwd ?? copy.root,
      variables: {
        TZ: timeZone,
        ...forTasks,
        SHOAL_ENV_VARS: Object.keys(forTasks).join(','),
        SHOAL_RUN_ROOT: copy.root,
        SHOAL_RUN_NAMED: JSON.stringify(named),
        SHOAL_PEER: address,
        SHOAL_KEY: keyFile,
      },
      timeoutMs,
      memoryBytes: program.memoryBytes,
      // Stacks name the files as their author knows them.
      onOutput: (stream, text) =>
        output.write(stream, stream === 'stderr' ? text.replaceAll(copy.root, '') : text),
      cancelled: over,
      stopped,
    })
    end.reason &&= end.reason.replaceAll(copy.root, '')
    return end
  }

  /** Repeats the proposal until the log answers. @returns false if the log refuses it, or the signal aborts */
  async #report(command: RunsCommand, signal: AbortSignal): Promise<boolean> {
    const { meshLog, log } = this.#parts
    while (!signal.aborted) {
      try {
        using deadline = withDeadline('reporting on a run', RUNS.requestTimeoutMs, signal)
        return (await meshLog.proposeRuns(command, { signal: deadline })).ok
      } catch (error) {
        log.debug({ command, error: toWire(error) }, 'a report on a run will be repeated')
        await sleep(RUNS.retryMs, { signal }).catch(() => undefined)
      }
    }
    return false
  }
}
