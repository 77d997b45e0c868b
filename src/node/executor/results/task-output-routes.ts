import { hasCode, type Logger, type PeerId, type Transport } from '../../../base/index.ts'
import { taskOutput, taskPrinted, TASK_OUTPUT } from '../../../rdd/index.ts'
import type { Deliver } from '../../access/mesh-access.ts'
import { TaskOutputSender, type TaskOutputSink } from './task-output-sender.ts'

/**
 * Sends what tasks print to the requester (the job's program), which shows it, and to the leader, which stores it. Each
 * has a queue of its own, so that the absence of one does not delay the other.
 */
export function routeTaskOutput(
  ports: { transport: Transport; deliver: Deliver; leader(): PeerId | undefined },
  parts: { peer: { id: string; name: string }; signal: AbortSignal; log: Logger },
): TaskOutputSink {
  const toRequester = new TaskOutputSender({
    ...parts,
    send: (head, { requester }) => ports.deliver(requester, taskOutput, head),
  })
  const toLeader = new TaskOutputSender({
    ...parts,
    send: async head => {
      const leader = ports.leader()
      if (leader === undefined) throw new Error('the mesh has no leader')
      try {
        const options = { signal: parts.signal, timeoutMs: TASK_OUTPUT.leaderTimeoutMs }
        await ports.transport.call(leader, taskPrinted, head, options)
      } catch (error) {
        // A slow leader may have stored these lines, so a retry could duplicate them.
        if (!hasCode(error, 'TIMEOUT')) throw error
      }
    },
  })
  const senders = [toRequester, toLeader]
  return {
    add: (...given) => senders.forEach(sender => sender.add(...given)),
    flush: async jobId => void (await Promise.all(senders.map(sender => sender.flush(jobId)))),
    forgetJob: jobId => senders.forEach(sender => sender.forgetJob(jobId)),
  }
}
