import { ShoalError } from '../../../../base/index.ts'
import { BatchCutter } from '../../../../rdd/worker.ts'
import { readFilePart } from '../file-part.ts'
import { freeIfWhole } from '../message-pipe.ts'
import type { BucketFile, StreamChunk } from '../worker-protocol.ts'

/** Names the shuffle and this worker's peer in errors. */
interface Origin {
  shuffle: string
  peer: string
}

/** Cuts a shuffle stream into whole batches of rows. No two results share a buffer, because a task may free them. */
export async function* readBuckets(
  chunks: AsyncIterable<StreamChunk>,
  origin: Origin,
): AsyncGenerator<Uint8Array> {
  let cutter: BatchCutter | undefined
  /** Chunks that the cutter may still refer to. */
  const held: Uint8Array[] = []
  for await (const { bytes, files, continues = false } of chunks) {
    if (continues || cutter !== undefined) {
      const batches = (cutter ??= new BatchCutter()).push(bytes)
      const isView = batches?.buffer === bytes.buffer
      const isPassedOn = isView && batches.length === bytes.length
      // Left to the garbage collector, copied chunks would trigger full collections.
      if (batches !== undefined) for (const chunk of held.splice(0)) freeIfWhole(chunk)
      if (!isPassedOn) held.push(bytes)
      if (batches !== undefined) yield isView && !isPassedOn ? new Uint8Array(batches) : batches
      if (continues) continue
      // A damaged bucket must not be completed by the bytes of the next one.
      const rest = cutter.end()
      cutter = undefined
      if (rest !== undefined) yield rest
    } else if (files === undefined) yield bytes
    else {
      let from = 0
      for (const bucket of files) {
        if (bucket.at > from) yield new Uint8Array(bytes.subarray(from, bucket.at))
        from = bucket.at
        yield* bucketInFile(bucket, origin)
      }
      if (from < bytes.length) yield new Uint8Array(bytes.subarray(from))
    }
  }
}

/** Reads a bucket of a local map output. A missing file is a fetch failure. */
function* bucketInFile({ map, file }: BucketFile, { shuffle, peer }: Origin): Generator<Uint8Array> {
  try {
    yield* readFilePart(file)
  } catch (cause) {
    const what = `map output ${map} of shuffle ${shuffle} could not be read from its file`
    throw new ShoalError('FETCH_FAILED', { shuffle, map, peer }, what, { cause })
  }
}
