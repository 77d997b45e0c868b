/**
 * Loaded into each peer by `countingBuild`, so that releases without such metrics can be counted too. It writes the
 * peer's `Traffic` to a file shortly after each change, and costs an idle peer nothing.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isMainThread } from 'node:worker_threads'
import type * as Channels from '../../../src/net/rpc/frame-channel.ts'
import type { Traffic } from './traffic.ts'

const WRITE_AFTER_MS = 500

const traffic: Traffic = { fetches: 0, handshakes: 0 }
let writing: NodeJS.Timeout | undefined

function countTraffic(program: string, file: string): void {
  const count = (what: keyof Traffic): void => {
    traffic[what] += 1
    writing ??= setTimeout(() => {
      writing = undefined
      writeFileSync(`${file}.part`, JSON.stringify(traffic))
      renameSync(`${file}.part`, file)
    }, WRITE_AFTER_MS).unref()
  }
  // Each connection is accepted once, and begins with a handshake.
  subscribe('net.server.socket', () => count('handshakes'))

  // By its first connection the peer has loaded its modules, in its own way.
  const sockets = ['net.server.socket', 'net.client.socket']
  const onFirstSocket = (): void => {
    for (const name of sockets) unsubscribe(name, onFirstSocket)
    void onEachCall(program, type => type === 'rdd.shuffle.fetch' && count('fetches'))
  }
  for (const name of sockets) subscribe(name, onFirstSocket)
}

async function onEachCall(program: string, listener: (type: string) => void): Promise<void> {
  const source = new URL('../src/net/rpc/frame-channel.ts', pathToFileURL(program))
  const { FrameChannel }: typeof Channels = await import(source.href)
  FrameChannel.prototype.call = new Proxy(Reflect.get(FrameChannel.prototype, 'call'), {
    apply(call, channel, args: [type: string]) {
      listener(args[0])
      return Reflect.apply(call, channel, args)
    },
  })
}

const [, program, command] = process.argv
const folder = process.env['SHOAL_BENCH_TRAFFIC']
if (isMainThread && command === 'peer' && program !== undefined && folder !== undefined)
  countTraffic(program, join(folder, `${process.pid}.json`))
