import { ProgressLine } from './progress-line.ts'
import { humanBytes, humanMs } from '../../base/units.ts'

const BAR_CHARS = 24

export interface ByteProgressOptions {
  label: string
  totalBytes?: number
  /** Shows also how many files are done. */
  totalFiles?: number
  /** Show nothing. */
  quiet?: boolean
}

/** Shows bytes transferred, throughput and remaining time on one line, on a terminal only. */
export class ByteProgress implements Disposable {
  readonly #options: ByteProgressOptions
  readonly #startedMs = performance.now()
  readonly #shown: ProgressLine | undefined
  #bytes = 0
  #files = 0
  #skippedBytes = 0

  constructor(options: ByteProgressOptions) {
    this.#options = options
    if (options.quiet !== true) this.#shown = new ProgressLine(() => this.#line())
  }

  /**
   * Adds transferred bytes. A negative count rewinds for a retry.
   * @param before true for bytes of an earlier attempt, which do not count towards the throughput
   */
  add(bytes: number, before = false): void {
    if (before) this.#skippedBytes += bytes
    this.#bytes += bytes
  }

  fileDone(): void {
    this.#files++
  }

  /** Passes bytes through and counts them. */
  async *measure(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of source) {
      this.add(chunk.byteLength)
      yield chunk
    }
  }

  [Symbol.dispose](): void {
    this.#shown?.[Symbol.dispose]()
  }

  #line(): string {
    const { label, totalBytes, totalFiles } = this.#options
    const elapsedMs = performance.now() - this.#startedMs
    const line = byteLine(label, this.#bytes, totalBytes, elapsedMs, this.#skippedBytes)
    return totalFiles === undefined ? line : `${line}, file ${this.#files} of ${totalFiles}`
  }
}

/** 'moby.txt ━━━━━━╌╌╌╌ 60% 1.2 MiB of 2.0 MiB, 10.0 MiB/s, 80 ms left'. */
export function byteLine(
  label: string,
  bytes: number,
  totalBytes: number | undefined,
  elapsedMs: number,
  skippedBytes = 0,
): string {
  const perMs = elapsedMs > 0 ? Math.max(0, bytes - skippedBytes) / elapsedMs : 0
  const speed = `${humanBytes(Math.round(perMs * 1_000))}/s`
  if (totalBytes === undefined || totalBytes === 0) return `${label} ${humanBytes(bytes)}, ${speed}`
  const share = Math.min(1, bytes / totalBytes)
  const left = perMs > 0 && share < 1 ? `, ${humanMs((totalBytes - bytes) / perMs)} left` : ''
  return `${label} ${drawBar(share)} ${Math.floor(share * 100)}% ${humanBytes(bytes)} of ${humanBytes(totalBytes)}, ${speed}${left}`
}

export function drawBar(share: number): string {
  const full = Math.round(share * BAR_CHARS)
  return '━'.repeat(full) + '╌'.repeat(BAR_CHARS - full)
}
