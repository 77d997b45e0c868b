import { ShoalError, type Incoming, type MessageType } from '../../base/index.ts'
import type { DhtAnswers } from '../dht-commands.ts'
import { accepted, type FileServicePorts } from '../file-ports.ts'
import { batchOf } from '../messages/batch-messages.ts'
import { PAGE_MAX, type AsOf, type Consistency } from '../messages/message-fields.ts'
import type { NamespaceCommand, SingleCommand } from '../namespace/namespace-commands.ts'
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

/**
 * Registers a read as `handleRead` does, and its batch.
 * @param entriesIn The size of a reply. A batch ends before it exceeds a page.
 */
export function handleReads<
  Request extends { consistency?: Consistency | undefined },
  Reply extends { asOf?: AsOf | undefined },
>(
  ports: FileServicePorts,
  type: MessageType<Request, Reply>,
  answer: (namespace: NamespaceView, request: Request) => NoInfer<Reply>,
  entriesIn: (reply: Reply) => number = () => 1,
): void {
  handleRead(ports, type, (namespace, { head }) => answer(namespace, head))
  handleRead(ports, batchOf(type), (namespace, { head: { requests, ignored, consistency } }) => {
    const staleness = consistency === 'stale' && { asOf: ports.asOf() }
    const replies: (Reply | null)[] = []
    let entries = 0
    for (const request of requests) {
      try {
        const reply = answer(namespace, request)
        entries += entriesIn(reply)
        if (entries > PAGE_MAX) break
        replies.push({ ...reply, ...staleness })
      } catch (error) {
        if (!(error instanceof ShoalError)) throw error
        if (!ignored.includes(error.code)) break
        replies.push(null)
      }
    }
    return { replies }
  })
}

/** Registers a change whose reply is the result of its command, and its batch. */
export function handleChanges<Request, Reply>(
  ports: FileServicePorts,
  type: MessageType<Request, Reply>,
  commandOf: (request: Request) => SingleCommand,
): void {
  const replyOf = (answer: object): Reply => type.reply.parse({ ...answer, index: ports.appliedIndex() })
  ports.transport.handle(type, async ({ head, signal }) =>
    replyOf(await applyChange(ports, commandOf(head), signal)),
  )
  ports.transport.handle(batchOf(type), async ({ head: { requests, ignored, session }, signal }) => {
    const commands = requests.map(commandOf)
    const batch = { type: 'batch', commands, ignored, ...(session && { session }) } as const
    const { answers } = await applyChange(ports, batch, signal)
    return { replies: answers.map(answer => answer && replyOf(answer)) }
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
