import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { moduleBeside } from '../../base/module-url.ts'
import type { FromGuard, GuardData, ToGuard } from './guard-thread.ts'
import { Wire, type Content } from './protocol/wire.ts'
import type { Frames } from './protocol/zmtp-frames.ts'
import { ZmtpSocket } from './protocol/zmtp-socket.ts'

/** What a frontend has asked, with the two ways back. */
export interface Request {
  type: string
  content: Content
  /** Answers the sender, on the channel that it used. */
  reply: (content: Content) => void
  /** Tells all frontends something that this request has caused. */
  publish: (type: string, content: Content) => void
}

interface Listener {
  onRequest(request: Request): void
  /** The process that started the kernel is gone. */
  onOrphaned(): void
}

const SUBSCRIBE = 1

/** Opens the five sockets of a kernel: three in this thread, control and heartbeat in the guard's. @throws PORT_TAKEN */
export async function openChannels(workerData: GuardData, listener: Listener): Promise<void> {
  const { connection } = workerData
  const wire = new Wire(connection.signing)

  const iopub: ZmtpSocket = new ZmtpSocket('PUB', ([frame], from) => {
    if (frame?.[0] !== SUBSCRIBE) return
    const topic = Buffer.from(frame.subarray(1))
    // Only the new subscriber is greeted: jupyter_client fails when two of its sockets get the same greeting.
    iopub.send([topic, ...wire.encode('iopub_welcome', { subscription: topic.toString() })], from)
  })

  const receive = (frames: Frames, send: (frames: Frames) => void): void => {
    const message = wire.decode(frames)
    if (message === undefined) return
    const { type, header, content, route } = message
    listener.onRequest({
      type,
      content,
      reply: answer => send([...route, ...wire.encode(type.replace(/_request$/, '_reply'), answer, header)]),
      publish: (topic, news) => iopub.send([Buffer.from(topic), ...wire.encode(topic, news, header)]),
    })
  }

  const shell: ZmtpSocket = new ZmtpSocket('ROUTER', (frames, from) =>
    receive(frames, reply => shell.send(reply, from)),
  )

  const guard = new Worker(moduleBeside(import.meta.url, 'guard-thread'), {
    workerData,
    resourceLimits: { maxYoungGenerationSizeMb: 1 },
  })
  const tell = (message: ToGuard): void => guard.postMessage(message)
  guard.on('message', (message: FromGuard) => {
    if (message.type === 'probe') tell({ type: 'awake' })
    if (message.type === 'orphaned') listener.onOrphaned()
    if (message.type === 'request')
      receive(message.frames, frames => tell({ type: 'reply', frames, to: message.from }))
  })

  // No cell may come before the guard can end it, and before its output can be heard.
  await Promise.all([
    once(guard, 'message'),
    iopub.bind(connection.iopub),
    new ZmtpSocket('ROUTER').bind(connection.stdin),
  ])
  await shell.bind(connection.shell)
}
