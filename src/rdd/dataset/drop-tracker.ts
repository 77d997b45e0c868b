import { hasCode } from '../../base/errors.ts'
import { truncate } from '../../base/printable.ts'
import { setBounded } from '../../base/maps.ts'
import type { JobLabels, JobRunner, PartialResult, RunOptions } from '../plan/ports/job-runner.ts'
import type { Plan } from '../plan/plan.ts'
import {
  isTolerant,
  reusablePartitions,
  scanPlan,
  sourceRanges,
  type FileSourceNode,
} from '../plan/inputs/tolerant-sources.ts'
import { decodeUpdates } from '../shared/accumulator.ts'
import {
  describeDrops,
  DropLedger,
  parseReports,
  tooManyErrors,
  type BadRecords,
} from '../shared/drop-ledger.ts'
import { DROPS_ID } from '../shared/drop-report.ts'
import type { SharedVariables } from '../shared/shared-variables.ts'

/** Sources whose ledgers are retained. The least recently used goes first, and is scanned again if it is needed. */
const LEDGERS_MAX = 256

interface Source {
  node: FileSourceNode
  ledger: DropLedger
}

const EXCEEDED = 'a source has more malformed records than maxErrors'

/** What the jobs of one action have in common. */
interface Action {
  /** By fingerprint. */
  sources: Map<string, Source>
  warning?: string
  /** More jobs may follow, so the warning waits. */
  isOpen?: boolean
}

/**
 * Accounts for the malformed records and corrupt files that sources skip; `JobGroups` runs every job through it. It
 * enforces `maxErrors` across all tasks, and gives each action one warning. The counts of each source (its *ledger*)
 * outlive jobs, because a later job that reuses cached partitions or map outputs does not read the source again.
 */
export class DropTracker {
  readonly #runner: Pick<JobRunner, 'run'>
  readonly #variables: SharedVariables
  readonly #ledgers = new Map<string, DropLedger>()
  readonly #actions = new WeakMap<JobLabels, Action>()

  constructor(runner: Pick<JobRunner, 'run'>, variables: SharedVariables) {
    this.#runner = runner
    this.#variables = variables
  }

  /** @throws BAD_CONTENT as soon as a source exceeds its `maxErrors` */
  run(plan: Plan, options: RunOptions, labels: JobLabels): AsyncIterable<PartialResult> {
    const isWatched = this.#actions.has(labels) || plan.nodes.some(isTolerant)
    return isWatched ? this.#watched(plan, options, labels) : this.#runner.run(plan, options)
  }

  /** For an action whose later jobs may read more: it gets its warning when this is disposed. */
  warnAtEnd(labels: JobLabels): Disposable {
    const action = this.#actions.getOrInsertComputed(labels, () => ({ sources: new Map() }))
    action.isOpen = true
    return {
      [Symbol.dispose]: () => {
        action.isOpen = false
        this.#warn(action)
      },
    }
  }

  /** What the plan's sources have dropped so far, in the order of its nodes. */
  summaries(plan: Plan): BadRecords[] {
    return this.#sourcesOf(plan).map(({ ledger }) => ledger.summary())
  }

  /** For each source, a plan that reads the partitions that no task has reported. `only` may be empty. */
  scans(plan: Plan, { isLimited }: { isLimited: boolean }): Plan[] {
    return this.#sourcesOf(plan).map(({ node, ledger }) =>
      scanPlan(plan, node, ledger.unread(), isLimited ? node.tolerance?.maxErrors : undefined),
    )
  }

  async *#watched(plan: Plan, options: RunOptions, labels: JobLabels): AsyncGenerator<PartialResult, void> {
    const sources = this.#sourcesOf(plan)
    const action = this.#actions.getOrInsertComputed(labels, () => ({ sources: new Map() }))
    for (const source of sources) action.sources.set(source.node.fingerprint, source)
    try {
      if (sources.length === 0) yield* this.#runner.run(plan, options)
      else if (!sources.some(isExceeded)) yield* this.#withinLimits(plan, sources, options)
      if (!sources.some(isExceeded) && options.isHelper !== true) await this.#fillGaps(plan, sources, options)
      const exceeded = sources.find(isExceeded)
      if (exceeded !== undefined) throw await this.#excess(plan, exceeded, options)
    } finally {
      if (options.isHelper !== true) this.#warn(action)
    }
  }

  /** Ends early, and fails the job, when a source exceeds its limit. */
  async *#withinLimits(
    plan: Plan,
    sources: readonly Source[],
    options: RunOptions,
  ): AsyncGenerator<PartialResult, void> {
    const stop = new AbortController()
    const signal = AbortSignal.any([stop.signal, ...(options.signal ? [options.signal] : [])])
    using _maps = this.#variables.watchMapUpdates(updates => {
      record(sources, reportsIn(updates))
      if (sources.some(isExceeded)) stop.abort(new Error(EXCEEDED))
    })
    const failure: RunOptions['failure'] = () =>
      sources.some(isExceeded) ? { code: 'BAD_CONTENT', message: EXCEEDED, details: {} } : options.failure?.()
    const run: RunOptions = { ...options, signal, failure }
    try {
      if (plan.only?.length === 0) return
      for await (const partial of this.#runner.run(plan, run)) {
        record(sources, reportsIn(partial.updates))
        if (sources.some(isExceeded)) return
        yield partial
      }
    } catch (error) {
      if (hasCode(error, 'BAD_CONTENT') && error.details.dropped !== undefined)
        record(sources, [error.details.dropped])
      if (!sources.some(isExceeded)) throw error
    }
  }

  /** An attempt that failed or was cancelled may have cached its partition, and its report is lost. */
  async #fillGaps(plan: Plan, sources: readonly Source[], options: RunOptions): Promise<void> {
    for (const source of sources) {
      const unread = source.ledger.unread()
      if (unread.length === 0) continue
      const reusable = reusablePartitions(plan).get(plan.nodes.indexOf(source.node))
      const unreported = unread.filter(partition => reusable?.has(partition))
      await this.#scan(plan, source, unreported, options)
      await this.#countLinesAbove(plan, source, options)
    }
  }

  async #excess(plan: Plan, source: Source, options: RunOptions): Promise<Error> {
    // The action fails for the excess, even if some examples then lack their lines and are not shown.
    await this.#countLinesAbove(plan, source, options).catch(() => {})
    const { node, ledger } = source
    return tooManyErrors(
      { name: nameOf(node), path: node.path, maxErrors: node.tolerance?.maxErrors ?? 0 },
      ledger,
    )
  }

  /** Counts the lines above the examples. That may find earlier examples, which have other lines above them. */
  async #countLinesAbove(plan: Plan, source: Source, options: RunOptions): Promise<void> {
    const scanned = new Set<number>()
    for (;;) {
      const unread = source.ledger.unreadAboveExamples().filter(partition => !scanned.has(partition))
      if (unread.length === 0) return
      await this.#scan(plan, source, unread, options)
      for (const partition of unread) scanned.add(partition)
    }
  }

  async #scan(plan: Plan, source: Source, partitions: number[], { signal }: RunOptions): Promise<void> {
    if (partitions.length === 0) return
    const options = { signal, name: `${source.node.label}: bad records`, ordered: false }
    for await (const { updates } of this.#runner.run(scanPlan(plan, source.node, partitions), options))
      record([source], reportsIn(updates))
  }

  #warn(action: Action): void {
    const sources = [...action.sources.values()]
    // The error of an excess has the examples.
    if (action.isOpen === true || sources.some(isExceeded)) return
    const warning = sources
      .flatMap(({ node, ledger }) => describeDrops(nameOf(node), ledger) ?? [])
      .join('\n')
    if (warning !== '' && warning !== action.warning) this.#variables.warn(warning)
    action.warning = warning
  }

  #sourcesOf({ nodes }: Plan): Source[] {
    return nodes.filter(isTolerant).map(node => {
      const ledger = this.#ledgers.get(node.fingerprint) ?? new DropLedger(sourceRanges(node))
      setBounded(this.#ledgers, node.fingerprint, ledger, LEDGERS_MAX)
      return { node, ledger }
    })
  }
}

function isExceeded({ node, ledger }: Source): boolean {
  return ledger.count > (node.tolerance?.maxErrors ?? Infinity)
}

function nameOf({ label, path }: FileSourceNode): string {
  return `${label}(${truncate(path, 200)})`
}

function reportsIn(updates: Uint8Array | undefined): unknown {
  return (updates && decodeUpdates(updates).find(([id]) => id === DROPS_ID)?.[1]) ?? []
}

function record(sources: readonly Source[], sent: unknown): void {
  for (const report of parseReports(sent))
    sources.find(({ node }) => node.fingerprint === report.source)?.ledger.add(report)
}
