import { attach } from '../../../src/node/index.ts'

/** A client with an endless job, for tests that kill it. Its arguments are the peers, the key and the job's name. */
const [peers = '', key = '', name = ''] = process.argv.slice(2)
const mesh = await attach({ peers: peers.split(' '), meshKey: Buffer.from(key, 'hex') })
process.once('disconnect', () => process.exit(0))
await mesh
  .range(0, 12, 1, 12)
  .map(number => {
    for (;;) if (number < 0) return number
  })
  .count({ name })
