import { ignoreRejection } from '../file-ports.ts'

/** Reads that one reader has open at a time. Appends leave about this many small blocks at the end of a file. */
const OPEN_READS_MAX = 4

type Chunks = AsyncGenerator<Uint8Array, void>

/** The bytes of the ranges, in order. A range is opened once the reader is within `aheadBytes` of it, so small ones open together. */
export async function* prefetched<Range extends { start: number; end: number }>(
  ranges: Iterable<Range>,
  open: (range: Range) => Chunks,
  aheadBytes: number,
): Chunks {
  const waiting = ranges[Symbol.iterator]()
  const reads: StartedRead[] = []
  let unreadBytes = 0
  const openMore = (): void => {
    while (reads.length === 0 || (reads.length < OPEN_READS_MAX && unreadBytes <= aheadBytes)) {
      const next = waiting.next()
      if (next.done === true) return
      unreadBytes += next.value.end - next.value.start
      reads.push(new StartedRead(open(next.value)))
    }
  }
  try {
    for (openMore(); reads.length > 0; openMore()) {
      for await (const chunk of reads[0]!) {
        unreadBytes -= chunk.length
        openMore()
        yield chunk
      }
      reads.shift()
    }
  } finally {
    for (const read of reads) read.cancel()
  }
}

/** An eagerly started generator: the request is sent, and the body's window fills, before it is read. */
class StartedRead implements AsyncIterable<Uint8Array> {
  readonly #source: Chunks
  readonly #first: Promise<IteratorResult<Uint8Array, void>>

  constructor(source: Chunks) {
    this.#source = source
    this.#first = source.next()
    // A rejection surfaces on reading, which may never happen.
    ignoreRejection(this.#first)
  }

  cancel(): void {
    ignoreRejection(this.#source.return())
  }

  async *[Symbol.asyncIterator](): Chunks {
    try {
      const first = await this.#first
      if (first.done === true) return
      yield first.value
      yield* this.#source
    } finally {
      await this.#source.return()
    }
  }
}
