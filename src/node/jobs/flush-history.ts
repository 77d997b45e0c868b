import { withDeadline, type Transport } from '../../base/index.ts'
import { JOB_LEADER } from '../config.ts'
import type { MeshLog } from '../log/mesh-log.ts'
import { recordJobs } from '../messages/log-messages.ts'

/**
 * Has the leader record the jobs that its `JobRecorder` holds back, and waits until this peer has them. Without an answer,
 * the history stays as it is.
 */
export async function flushHistory(transport: Transport, meshLog: MeshLog): Promise<void> {
  const leader = meshLog.log.leader()?.peerId
  if (leader === undefined) return
  using signal = withDeadline('recording the latest jobs', JOB_LEADER.flushTimeoutMs)
  const reply = await transport.call(leader, recordJobs, {}, { signal }).catch(() => undefined)
  if (reply?.head.hasWritten === true) await meshLog.readBarrier({ signal }).catch(() => undefined)
}
