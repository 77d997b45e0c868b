import { WholeBody } from '../../base/index.ts'
import { SMALL_BLOCK_BYTES } from '../config.ts'

/** A source that takes longer to end is streamed, so that a wrong path is reported soon. */
const READ_AHEAD_MS = 100

/**
 * Buffers a small, promptly ending source into a `WholeBody`, which is sent inline with its request; streams any other.
 * An error of the source surfaces when the result is read. The caller closes the source.
 */
export async function readAhead(source: AsyncIterator<Uint8Array, void>): Promise<AsyncIterable<Uint8Array>> {
  const late = Promise.withResolvers<undefined>()
  using _timer = setTimeout(() => late.resolve(undefined), READ_AHEAD_MS)
  const chunks: Uint8Array[] = []
  for (let bytes = 0; ;) {
    const pending = source.next()
    const step = await Promise.race([pending.catch(() => undefined), late.promise])
    if (step?.done === true) return new WholeBody(chunks)
    // Empty chunks count too: an endless run of them would starve the timer.
    if (step === undefined || (bytes += Math.max(step.value.length, 1)) > SMALL_BLOCK_BYTES)
      return resumed(chunks, pending, source)
    // A source may fill the same buffer again.
    chunks.push(new Uint8Array(step.value))
  }
}

async function* resumed(
  chunks: readonly Uint8Array[],
  pending: Promise<IteratorResult<Uint8Array, void>>,
  source: AsyncIterator<Uint8Array, void>,
): AsyncGenerator<Uint8Array, void> {
  yield* chunks
  for (let step = await pending; step.done !== true; step = await source.next()) yield step.value
}
