// The entry point of the checksum thread (stream-checksums.ts). A channel serves one stream, and answers in order.
import { serveChannels } from '../../base/process/helper-worker.ts'
import { RunningChecksums } from './running-checksums.ts'

/** The next bytes of the stream. The answer is the checksums after the last ones, and otherwise null. */
export interface ChecksumRequest {
  bytes: Uint8Array<ArrayBuffer>
  withCrcs: boolean
  isLast: boolean
}

serveChannels(port => {
  let sums: RunningChecksums | undefined
  port.on('message', ({ bytes, withCrcs, isLast }: ChecksumRequest) => {
    sums ??= new RunningChecksums({ withCrcs })
    sums.add(bytes)
    // This thread makes too little garbage for timely collections.
    bytes.buffer.transfer(0)
    port.postMessage(isLast ? sums.finish() : null)
  })
})
