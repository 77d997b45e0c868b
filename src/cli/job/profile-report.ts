import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import { localFailure } from '../../node/files/local-file.ts'
import type { MeshOptions } from '../../node/index.ts'
import { table } from '../terminal/table.ts'

const FUNCTIONS_SHOWN = 20

const callFrame = z.object({ functionName: z.string(), url: z.string(), lineNumber: z.number() })
const cpuProfile = z.object({
  nodes: z.array(z.object({ id: z.number(), callFrame })),
  samples: z.array(z.number()),
  timeDeltas: z.array(z.number()),
})

/** Saves the profiles of `shoal run --profile`, and sums the self time of each function. */
export class ProfileReport {
  readonly #directory: string
  /** Separates the files of several runs. */
  readonly #prefix = new Date().toISOString().replace(/[-:]|\..*/g, '')
  readonly #selfMs = new Map<string, number>()
  #files = 0

  /** @throws LOCAL_FILE if the directory cannot be created */
  constructor(directory: string) {
    this.#directory = resolve(directory)
    try {
      mkdirSync(this.#directory, { recursive: true })
    } catch (error) {
      throw localFailure(directory, 'write', error)
    }
  }

  readonly add: NonNullable<MeshOptions['onProfile']> = ({ peer, worker, json }) => {
    const { nodes, samples, timeDeltas } = cpuProfile.parse(JSON.parse(json))
    const name = `${this.#prefix}-${encodeURIComponent(peer)}-${worker}-${this.#files + 1}.cpuprofile`
    writeFileSync(join(this.#directory, name), json)
    this.#files += 1
    const busy = nodes.filter(({ callFrame }) => callFrame.functionName !== '(idle)')
    const labels = new Map(busy.map(({ id, callFrame }) => [id, labelOf(callFrame)]))
    for (const [at, id] of samples.entries()) {
      const label = labels.get(id)
      // A sample lasts until the next one.
      const durationMs = (timeDeltas[at + 1] ?? 0) / 1000
      if (label !== undefined) this.#selfMs.set(label, (this.#selfMs.get(label) ?? 0) + durationMs)
    }
  }

  toString(): string {
    if (this.#files === 0) return 'no profiles: they arrive when a mesh that has run jobs is closed'
    const totalMs = this.#selfMs.values().reduce((sum, ms) => sum + ms, 0)
    const functions = [...this.#selfMs].sort(([, a], [, b]) => b - a).slice(0, FUNCTIONS_SHOWN)
    const costliest = table(
      functions,
      [
        ['SELF TIME', ([, ms]) => `${ms.toFixed(0)} ms`, 'right'],
        ['SHARE', ([, ms]) => `${((100 * ms) / totalMs).toFixed(1)} %`, 'right'],
        ['FUNCTION', ([label]) => label],
      ],
      { width: Infinity },
    )
    return `${costliest}\nworkers were busy for ${totalMs.toFixed(0)} ms; their profiles are in ${this.#directory}`
  }
}

function labelOf({ functionName, url, lineNumber }: z.infer<typeof callFrame>): string {
  const path = url.startsWith('file:///') ? fileURLToPath(url, { windows: false }) : url
  const file = path.startsWith(process.cwd() + sep) ? path.slice(process.cwd().length + 1) : path
  const place = file === '' ? '' : `  ${file}:${lineNumber + 1}`
  return `${functionName || '(anonymous)'}${place}`.replace(/\p{Cc}/gu, ' ')
}
