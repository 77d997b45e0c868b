import { once } from 'node:events'
import { attach } from '../../../src/node/client/attach.ts'
import type { Mesh } from '../../../src/node/index.ts'
import { SCHEDULER } from '../../../src/rdd/config.ts'
import { environmentOf } from '../../../src/rdd/dataset/context.ts'
import { batchLoop } from '../../../src/sql/streams/batch-loop.ts'

/** A loop with the checkpoint `counting`, which has one batch for each entry of `/in`. */
export function countingLoop(mesh: Mesh) {
  const { files, connection } = environmentOf(mesh)
  let token: string | undefined
  const source = {
    origin: { kind: 'files', name: '/in' },
    async scan(progress) {
      token = await files.store.watch('/in', undefined)
      const { length } = await files.store.list('/in')
      return (async function* () {
        while (progress.head.batch < length) yield { isBatch: true, size: 1, remaining: 0 }
      })()
    },
    open: async () => ({ content: {}, [Symbol.dispose]() {} }),
    changed: async () => void (await files.store.watch('/in', token)),
  }
  return batchLoop({ files, connection }, source, { checkpoint: 'counting', follow: true })
}

// As a program, it runs a job in each batch, prints the result, and finishes the batch when it reads a line.
if (import.meta.main) {
  const { peers, key, leaseMs } = JSON.parse(process.argv[2]!)
  Object.assign(SCHEDULER, { leaseMs })
  await using mesh = await attach({ peers, meshKey: Buffer.from(key, 'hex') })
  try {
    for await (const { txn } of countingLoop(mesh)) {
      console.log(`batch ${txn.txnVersion} ${await mesh.range(5).count()}`)
      await once(process.stdin, 'data')
    }
  } catch (error) {
    console.log(error.code ?? error)
  }
}
