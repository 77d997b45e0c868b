import { createReadStream } from 'node:fs'
import { attach } from '../../../src/node/index.ts'
import { BenchMesh } from '../bench-mesh.ts'
import { checksumOf, measured, type Engine } from './engine.ts'
import { SHOAL } from './report.ts'
import { SHOAL_JOBS } from './shoal-jobs.ts'

export const PEERS = 2

/** Starts a mesh. Inputs are stored in it before they are measured. */
export async function startShoal(workers: number): Promise<Engine> {
  const bench = await BenchMesh.start({ peers: PEERS, workers })
  const { fs } = bench.mesh
  const pids = bench.peers.map(({ pid }) => pid)
  const access = { peers: bench.peers.flatMap(({ addresses }) => addresses), meshKey: await bench.meshKey() }
  /** The path in the mesh of each local file. */
  const stored = new Map<string, string>()
  return {
    name: SHOAL,
    async run(order) {
      for (const path of order.inputs) {
        if (stored.has(path)) continue
        const name = `/input-${stored.size}`
        await fs.put(name, createReadStream(path))
        stored.set(path, name)
      }
      const inputs = order.inputs.map(path => stored.get(path)!)
      // Each turn is a program of its own, or it would find the map outputs of the turn before.
      await using mesh = await attach(access)
      const turn = await measured(pids, () => SHOAL_JOBS[order.job](mesh, { ...order, inputs }))
      if (order.job !== 'sort') return turn
      const paths = (await fs.ls(order.output)).map(({ path }) => path)
      const answer = await checksumOf(paths, path => fs.get(path))
      await fs.rm(order.output, { recursive: true, skipTrash: true })
      return { ...turn, answer }
    },
    [Symbol.asyncDispose]: () => bench[Symbol.asyncDispose](),
  }
}
