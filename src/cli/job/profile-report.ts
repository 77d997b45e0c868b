import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { z } from 'zod'
import { selfTimes, summedTimes, userTimes, type FunctionTime } from '../../base/process/cpu-profile.ts'
import { localFailure } from '../../node/files/local/local-file.ts'
import type { MeshOptions } from '../../node/index.ts'
import { table } from '../terminal/table.ts'

const USER_FUNCTIONS_SHOWN = 10
const FUNCTIONS_SHOWN = 20

const callFrame = z.object({
  functionName: z.string(),
  url: z.string(),
  lineNumber: z.number(),
  columnNumber: z.number(),
})
const cpuProfile = z.object({
  nodes: z.array(z.object({ id: z.number(), callFrame, children: z.array(z.number()).optional() })),
  samples: z.array(z.number()),
  timeDeltas: z.array(z.number()),
})

/** Saves the profiles of `shoal run --profile`, and sums the total time of the user's functions and the self time of all. */
export class ProfileReport {
  readonly #directory: string
  /** Separates the files of several runs. */
  readonly #prefix = new Date().toISOString().replace(/[-:]|\..*/g, '')
  #user: FunctionTime[] = []
  #self: FunctionTime[] = []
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
    const profile = cpuProfile.parse(JSON.parse(json))
    const name = `${this.#prefix}-${encodeURIComponent(peer)}-${worker}-${this.#files + 1}.cpuprofile`
    writeFileSync(join(this.#directory, name), json)
    this.#files += 1
    this.#user = summedTimes([...this.#user, ...userTimes(profile)])
    this.#self = summedTimes([...this.#self, ...selfTimes(profile).filter(time => time.name !== '(idle)')])
  }

  toString(): string {
    if (this.#files === 0) return 'no profiles: they arrive when a mesh that has run jobs is closed'
    const busyMs = this.#self.reduce((sum, { ms }) => sum + ms, 0)
    const user =
      this.#user.length === 0
        ? 'no sample was in a function of yours'
        : timeTable(this.#user.slice(0, USER_FUNCTIONS_SHOWN), busyMs, 'TOTAL TIME', 'YOUR FUNCTION')
    const all = timeTable(this.#self.slice(0, FUNCTIONS_SHOWN), busyMs, 'SELF TIME', 'FUNCTION')
    return `${user}\n\n${all}\nworkers were busy for ${busyMs.toFixed(0)} ms; their profiles are in ${this.#directory}`
  }
}

function timeTable(times: FunctionTime[], busyMs: number, timeTitle: string, functionTitle: string): string {
  return table(
    times,
    [
      [timeTitle, ({ ms }) => `${ms.toFixed(0)} ms`, 'right'],
      ['SHARE', ({ ms }) => `${((100 * ms) / busyMs).toFixed(1)} %`, 'right'],
      [functionTitle, labelOf],
    ],
    { width: Infinity },
  )
}

function labelOf({ name, file, line }: FunctionTime): string {
  const shown = file.startsWith(process.cwd() + sep) ? file.slice(process.cwd().length + 1) : file
  const place = shown === '' ? '' : `  ${shown}:${line}`
  return `${name || '(anonymous)'}${place}`.replace(/\p{Cc}/gu, ' ')
}
