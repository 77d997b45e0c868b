import { flushCompileCache } from 'node:module'
import pino from 'pino'
import { hasCode, pinSlowdown, toWire } from '../../../src/base/index.ts'
import { createPeer, type Peer } from '../../../src/node/index.ts'
import { SCHEDULER } from '../../../src/rdd/config.ts'
import type { FaultCommand, PeerReport, PeerSettings, StatusRequest } from './peer-settings.ts'
import { enableFaultInjection, failSyncs, setClock } from './process-faults.ts'

/**
 * A peer process for tests. It takes its settings from the first argument, logs to stderr and reports over IPC. It
 * exits when its parent exits or is killed.
 */
const { meshKeyHex, logLevel, clockOffsetMs, slowdown, sessionLeaseMs, scheduler, ...options } = JSON.parse(
  process.argv[2] ?? '{}',
) as PeerSettings

pinSlowdown(slowdown)
Object.assign(SCHEDULER, scheduler, { leaseMs: sessionLeaseMs ?? SCHEDULER.leaseMs })
enableFaultInjection()
setClock(clockOffsetMs ?? 0)

process.once('disconnect', () => process.exit(0))

function report(message: PeerReport): void {
  process.send?.(message)
}

async function serve(): Promise<Peer> {
  const peer = await createPeer({
    ...options,
    ...(meshKeyHex === undefined ? {} : { meshKey: Buffer.from(meshKeyHex, 'hex') }),
    log: pino(
      { level: logLevel ?? 'info', base: null, timestamp: pino.stdTimeFunctions.isoTime },
      pino.destination({ fd: 2, sync: true }),
    ),
  })
  process.on('message', (asked: StatusRequest | FaultCommand) => {
    if (asked.type === 'clock') setClock(asked.offsetMs)
    else if (asked.type === 'fail-syncs') failSyncs(asked.paths, asked.code)
    else void peer.mesh.status().then(status => report({ type: 'status', seq: asked.seq, status }))
  })
  process.once('SIGTERM', () => {
    void peer.stop().then(() => process.exit(0))
  })
  void peer.drained.then(() => peer.stop()).then(() => process.exit(0))
  void peer.failed.then(fail)
  // Most test peers are killed, so Node would never write their compile cache.
  flushCompileCache()
  report({ type: 'serving', id: peer.id, addresses: peer.addresses() })
  return peer
}

function fail(error: unknown): void {
  const { code, message } = toWire(error)
  console.error(error)
  if (!hasCode(error, 'CANCELLED')) report({ type: 'failed', code, message })
  process.exitCode = 1
  process.disconnect()
}

await serve().catch(fail)
