import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { moduleBeside } from '../../base/process/module-url.ts'
import type { SendToGuard } from './children/blocking-child.ts'
import type { FromGuard, GuardData, ToGuard } from './guard-thread.ts'
import { Wire, type Content } from './protocol/wire.ts'

/** A request from a frontend. */
export interface Request {
  type: string
  content: Content
  /** Answers the sender, on the channel that it used. */
  reply: (content: Content) => void
  /** Broadcasts a message on IOPub, with this request as its parent. */
  publish: (type: string, content: Content) => void
}

interface Listener {
  onRequest(request: Request): void
  /** The process that started the kernel is gone. */
  onOrphaned(): void
}

/**
 * Starts the guard thread, which owns the kernel's five sockets, and forwards its requests to the listener.
 * @returns a function that runs a child process on that thread. @throws if it cannot listen
 */
export async function openChannels(workerData: GuardData, listener: Listener): Promise<SendToGuard> {
  const wire = new Wire(workerData.connection.signing)
  const guard = new Worker(moduleBeside(import.meta.url, 'guard-thread'), {
    workerData,
    resourceLimits: { maxYoungGenerationSizeMb: 1 },
  })
  const post = (message: ToGuard): void => guard.postMessage(message)
  guard.on('message', (received: FromGuard) => {
    if (received.type === 'probe') post({ type: 'awake' })
    if (received.type === 'orphaned') listener.onOrphaned()
    if (received.type !== 'request') return
    const { type, header, content, route } = received.message
    const replyType = type.replace(/_request$/, '_reply')
    listener.onRequest({
      type,
      content,
      reply: answer =>
        post({
          type: 'reply',
          to: received.from,
          frames: [...route, ...wire.encode(replyType, answer, header)],
        }),
      publish: (topic, body) =>
        post({ type: 'publish', frames: [Buffer.from(topic), ...wire.encode(topic, body, header)] }),
    })
  })
  await once(guard, 'message')
  return request => guard.postMessage({ type: 'spawn', request } satisfies ToGuard, [request.port])
}
