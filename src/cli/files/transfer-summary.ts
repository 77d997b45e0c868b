import { messageOf } from '../../base/caught-value.ts'
import { ShoalError } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import type { PutReply } from '../../dht/client.ts'
import { describeError, EXIT_FAILED } from '../terminal/error-report.ts'
import type { Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes, humanMs } from '../../base/units.ts'

/** The part of a reply that reports under-replicated partitions. */
type Degraded = Pick<Partial<PutReply>, 'degraded' | 'fullDisks'>

/** Files that were not transferred. */
type Counts = Partial<Record<'unchanged' | 'deleted', number>>

/** Totals of the files that one command transferred, skipped or failed on. */
export class TransferSummary {
  /** What the command does not copy, although a user may expect it to. */
  leftOut: readonly string[] = []
  #files = 0
  #bytes = 0
  #partitions = 0
  #degraded = 0
  readonly #fullDisks = new Set<string>()
  readonly #skipped: readonly { local: string; what: string }[]
  readonly #failed: { path: string; error: unknown }[] = []
  readonly #counts: Counts

  constructor(skipped: readonly { local: string; what: string }[] = [], counts: Counts = {}) {
    this.#skipped = skipped
    this.#counts = counts
  }

  get hasFailed(): boolean {
    return this.#failed.length > 0
  }

  count(what: keyof Counts): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1
  }

  add({
    bytes,
    partitions = 0,
    degraded = 0,
    fullDisks = [],
  }: Degraded & { bytes: number; partitions?: number }): void {
    this.#files++
    this.#bytes += bytes
    this.#partitions += partitions
    this.#degraded += degraded
    for (const peer of fullDisks) this.#fullDisks.add(peer)
  }

  fail(path: string, error: unknown): void {
    this.#failed.push({ path, error })
  }

  /** Prints each skipped or failed file. Any failure sets the exit code. */
  reportProblems(): void {
    if (this.hasFailed) process.exitCode = EXIT_FAILED
    for (const what of this.leftOut) note(`left out ${what}`)
    for (const { local, what } of this.#skipped) note(`left out ${printable(local)}: ${what}, not a file`)
    for (const { error } of this.#failed) note(describeError(error))
  }

  /** Prints the totals and each skipped or failed file. Any failure sets the exit code. */
  report(target: string, tookMs: number, settings: Settings): void {
    if (this.#failed.length > 0) process.exitCode = EXIT_FAILED
    if (settings.json) printJson({ path: target, ...this.#asJson() })
    else {
      this.reportProblems()
      const counts = Object.entries(this.#counts).map(([what, count]) => `; ${count} ${what}`)
      const speed = tookMs > 0 ? `, ${Math.round((this.#files * 1_000) / tookMs)} files/s` : ''
      const others = this.#failed.length > 0 ? `; ${counted(this.#failed.length, 'file')} failed` : ''
      const sum = `${counted(this.#files, 'file')}, ${humanBytes(this.#bytes)}`
      print(`${target}: ${sum}, ${humanMs(tookMs)}${speed}${counts.join('')}${others}`)
      noteDegraded({ degraded: this.#degraded, fullDisks: [...this.#fullDisks] }, settings)
    }
  }

  #asJson(): object {
    return {
      files: this.#files,
      bytes: this.#bytes,
      ...this.#counts,
      partitions: this.#partitions,
      degraded: this.#degraded,
      ...(this.#fullDisks.size > 0 && { fullDisks: [...this.#fullDisks] }),
      skipped: this.#skipped,
      ...(this.leftOut.length > 0 && { leftOut: this.leftOut }),
      failed: this.#failed.map(({ path, error }) => ({
        path,
        error: error instanceof ShoalError ? error.code : 'INTERNAL',
        message: messageOf(error),
      })),
    }
  }
}

export function noteDegraded({ degraded = 0, fullDisks = [] }: Degraded, settings: Settings): void {
  if (degraded === 0 || settings.json) return
  const why =
    fullDisks.length === 0
      ? 'too few peers answered'
      : `no space on the ${fullDisks.length === 1 ? 'disk' : 'disks'} of ${fullDisks.join(', ')}`
  note(`${counted(degraded, 'partition')} under-replicated for now: ${why}`)
}
