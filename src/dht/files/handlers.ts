import type { Incoming, MessageType } from '../../base/index.ts'
import type { DhtAnswers } from '../dht-commands.ts'
import { accepted, type FileServicePorts } from '../file-ports.ts'
import type { AsOf, Consistency } from '../messages/message-fields.ts'
import type { NamespaceCommand } from '../namespace/namespace-commands.ts'
import type { NamespaceView } from '../namespace/namespace-view.ts'

/** Registers a namespace read: linearizable by default, or on request from local state, with its staleness. */
export function handleRead<
  Request extends { consistency?: Consistency | undefined },
  Reply extends { asOf?: AsOf | undefined },
>(
  ports: FileServicePorts,
  type: MessageType<Request, Reply>,
  answer: (namespace: NamespaceView, incoming: Incoming<Request>) => Promise<NoInfer<Reply>> | NoInfer<Reply>,
): void {
  ports.transport.handle(type, async incoming => {
    const { head, signal } = incoming
    if (head.consistency === 'stale') {
      const asOf = ports.asOf()
      return { ...(await answer(ports.namespace(), incoming)), asOf }
    }
    await ports.readBarrier({ signal })
    return await answer(ports.namespace(), incoming)
  })
}

/** Proposes a command, and returns the reply to its request: the result, and a log index that includes the change. */
export async function applyChange<Command extends NamespaceCommand>(
  ports: FileServicePorts,
  command: Command,
  signal: AbortSignal,
): Promise<Omit<DhtAnswers[Command['type']], 'ok'> & { index: number }> {
  const { ok: _, ...answer } = accepted<DhtAnswers[Command['type']]>(await ports.propose(command, { signal }))
  return { ...answer, index: ports.appliedIndex() }
}

/** Omits undefined fields, which requests allow and commands do not. */
export function definedFields<Head extends object>(
  head: Head,
): { [Key in keyof Head]: Exclude<Head[Key], undefined> } {
  const entries = Object.entries(head).filter(([, value]) => value !== undefined)
  return Object.fromEntries(entries) as { [Key in keyof Head]: Exclude<Head[Key], undefined> }
}
