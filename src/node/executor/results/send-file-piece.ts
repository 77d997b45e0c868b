import { Backoff, ShoalError } from '../../../base/index.ts'
import { filePiece, type FilePiece } from '../../../rdd/index.ts'
import type { Deliver } from '../../access/mesh-access.ts'
import { EXECUTOR } from '../../config.ts'
import type { ResultOwner } from './result-sender.ts'

/**
 * Offers a piece of a streamed result until its requester takes it. That is what pauses the task.
 * @param signal Aborts when the task is stopped, at the latest when the lease of an unreachable requester expires.
 */
export async function sendFilePiece(
  deliver: Deliver,
  owner: ResultOwner | undefined,
  head: FilePiece & { jobId: string },
  signal: AbortSignal,
): Promise<void> {
  if (owner === undefined) throw new ShoalError('CANCELLED', { what: `job ${head.jobId}, which is over` })
  const backoff = new Backoff({ minMs: EXECUTOR.offerRetryMs, maxMs: EXECUTOR.offerRetryMaxMs })
  for (;;) {
    signal.throwIfAborted()
    try {
      if ((await deliver(owner.requester, filePiece, head)).isTaken) return
    } catch {
      await backoff.wait({ signal })
    }
  }
}
