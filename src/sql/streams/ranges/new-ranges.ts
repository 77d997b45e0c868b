import { isDeepStrictEqual } from 'node:util'
import { ShoalError } from '../../../base/errors.ts'
import { sleep, type AbortOptions } from '../../../base/time/deadline.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import type { ConnectionContext } from '../../delta/write/transaction.ts'
import { batchLoop } from '../batch-loop.ts'
import type { CheckpointHead, KeyOffset, Step } from '../checkpoint-record.ts'
import { sequencesOf } from '../checkpoint-store.ts'
import type { Progress, StreamSource } from '../source.ts'
import type { NewRangesOptions, OffsetRange, RangeBatch } from './options.ts'
import { fitOffsets, fitRanges, shareOut, stepOf, waitingRanges } from './plan-ranges.ts'
import { readBounds, type Bounds } from './read-bounds.ts'

const POLL_MS = 1_000
const NAME_LENGTH_MAX = 500
const SHOWN_LOSSES_MAX = 5

/** Implements `mesh.newRanges`. */
export async function* newRanges(
  context: Omit<ConnectionContext, 'signal'>,
  name: string,
  options: NewRangesOptions,
): AsyncGenerator<RangeBatch, void, undefined> {
  const { checkpoint, bounds, signal } = options
  const source = new NewRanges(name, options, context.warn)
  // A mistyped name must not leave a checkpoint that belongs to it.
  if ((await sequencesOf(context.files, checkpoint, { signal })).length === 0)
    await readBounds(name, bounds, { signal })
  yield* batchLoop(context, source, options)
}

/** Divides the offsets of a partitioned log into batches. */
class NewRanges implements StreamSource<{ ranges: OffsetRange[] }> {
  readonly origin: CheckpointHead['source']
  readonly #options: Required<Omit<NewRangesOptions, 'signal'>>
  readonly #warn: (message: string) => void
  /** The latest answer of the source. */
  #bounds: Bounds = new Map()

  /** @throws PLAN_INVALID */
  constructor(name: string, options: NewRangesOptions, warn: (message: string) => void) {
    const { checkpoint, bounds, follow = false, maxOffsets = 1_000_000, skipMissing = false } = options
    if (typeof name !== 'string' || name === '' || name.length > NAME_LENGTH_MAX)
      throw invalid(
        `newRanges() takes a name of up to ${NAME_LENGTH_MAX} characters for its source, as in newRanges('kafka:clicks', options)`,
      )
    if (typeof bounds !== 'function')
      throw invalid('newRanges(): bounds is a function that returns { key, start, end } for each partition')
    if (!Number.isSafeInteger(maxOffsets) || maxOffsets < 1)
      throw invalid('newRanges(): maxOffsets is a whole number from 1 on')
    if (typeof skipMissing !== 'boolean') throw invalid('newRanges(): skipMissing is true or false')
    this.origin = { kind: 'ranges', name }
    this.#options = { checkpoint, bounds, follow, maxOffsets, skipMissing }
    this.#warn = warn
  }

  async scan(progress: Progress, { signal }: AbortOptions): Promise<AsyncIterable<Step>> {
    await this.#refresh({ signal })
    return this.#steps(progress, { signal })
  }

  async open(step: Step): Promise<({ content: { ranges: OffsetRange[] } } & Disposable) | undefined> {
    const { fitted: ranges, losses } = fitRanges(step, this.#bounds)
    this.#report(losses)
    return ranges.length === 0 ? undefined : { content: { ranges }, [Symbol.dispose]() {} }
  }

  changed({ signal }: AbortOptions): Promise<void> {
    return sleep(POLL_MS, { signal })
  }

  /** Each batch has fresh bounds, because offsets may expire while a long backlog is processed. */
  async *#steps(progress: Progress, options: AbortOptions): AsyncGenerator<Step> {
    const { follow, maxOffsets } = this.#options
    const first = this.#bounds
    // Without `follow`, the loop must end even if the source grows faster than it is read.
    const due = (waiting: OffsetRange[]): OffsetRange[] =>
      waiting.flatMap(range => {
        const last = follow ? range.end : (first.get(range.key)?.end ?? range.start)
        return range.start < last ? { ...range, end: last < range.end ? last : range.end } : []
      })
    for (;;) {
      const { offsets = [], remaining } = progress.head
      const { fitted, losses } = fitOffsets(offsets, this.#bounds)
      this.#report(losses)
      const step = stepOf(
        fitted,
        shareOut(due(waitingRanges(fitted, this.#bounds)), maxOffsets),
        this.#bounds,
      )
      // An idle loop writes nothing, in whichever order the source lists its keys.
      const isIdle = !step.isBatch && step.remaining === remaining && haveSameOffsets(offsets, fitted)
      if (isIdle) return
      yield step
      if (due(waitingRanges(progress.head.offsets ?? [], this.#bounds)).length === 0) return
      await this.#refresh(options)
    }
  }

  async #refresh(options: AbortOptions): Promise<void> {
    this.#bounds = await readBounds(this.origin.name, this.#options.bounds, options)
  }

  /** @throws SOURCE_CHANGED unless the program has asked to skip them */
  #report(losses: readonly string[]): void {
    if (losses.length === 0) return
    const { checkpoint, skipMissing } = this.#options
    const { name } = this.origin
    const more = losses.length > SHOWN_LOSSES_MAX ? `; and ${losses.length - SHOWN_LOSSES_MAX} more` : ''
    const message = `${name} lacks offsets of the checkpoint ${checkpoint}: ${losses.slice(0, SHOWN_LOSSES_MAX).join('; ')}${more}`
    if (skipMissing) return this.#warn(`${message}. The loop goes on without them`)
    throw new ShoalError(
      'SOURCE_CHANGED',
      { checkpoint, path: name },
      `${message}. Records may have expired unread, or the source was replaced. To go on without them, run the loop once with skipMissing: true`,
    )
  }
}

function haveSameOffsets(a: readonly KeyOffset[], b: readonly KeyOffset[]): boolean {
  const byKey = (offsets: readonly KeyOffset[]): unknown => new Map(offsets.map(each => [each.key, each]))
  return isDeepStrictEqual(byKey(a), byKey(b))
}
