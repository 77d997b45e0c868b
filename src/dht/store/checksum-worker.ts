// The entry point of the checksum thread (checksum-channel.ts). A channel serves one stream, and answers in order.
import { serveChannels } from '../../base/process/helper-worker.ts'
import { chunksAgree, type BlockChecksums } from './block-file.ts'
import { RunningChecksums } from './running-checksums.ts'

/** The next bytes of the stream. The answer is the checksums after the last ones, and otherwise null. */
export interface ChecksumRequest {
  bytes: Uint8Array<ArrayBuffer>
  withCrcs: boolean
  isLast: boolean
}

/** Whole chunks of a block, with their checksums. The answer is the bytes, or null if they differ from these. */
export interface VerifyRequest {
  bytes: Uint8Array<ArrayBuffer>
  expected: Pick<BlockChecksums, 'chunkBytes' | 'crcs'>
}

serveChannels(port => {
  let sums: RunningChecksums | undefined
  port.on('message', (request: ChecksumRequest | VerifyRequest) => {
    if ('expected' in request) {
      const { bytes, expected } = request
      return port.postMessage(chunksAgree(expected, bytes, 0) ? bytes : null, [bytes.buffer])
    }
    const { bytes, withCrcs, isLast } = request
    sums ??= new RunningChecksums({ withCrcs })
    sums.add(bytes)
    // This thread makes too little garbage for timely collections.
    bytes.buffer.transfer(0)
    port.postMessage(isLast ? sums.finish() : null)
  })
})
