import { randomUUID } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { inspect, isDeepStrictEqual } from 'node:util'
import { tempFolder } from '../temp-folder.ts'
import type { Program } from './generate-program.ts'
import { plainMesh } from './plain-mesh.ts'

export interface Hooks {
  /** The program awaits this between actions, when it has filled its caches. */
  pause?: () => Promise<void>
  onResult?: () => void
  /** Set if the test kills a peer. A job with random rows may then fail rather than mix two versions of them. */
  losesPeer?: boolean
}

export interface Failure {
  kind: 'wrong' | 'error'
  report: string
}

/** Runs the text as a module, so that its closures have real scopes. @returns the values passed to `show` */
async function run(text: string, mesh: unknown, { pause, onResult }: Hooks = {}): Promise<unknown[]> {
  await using folder = await tempFolder('program')
  const shown: unknown[] = []
  const key = randomUUID()
  Reflect.set(globalThis, key, {
    mesh,
    show(result: unknown) {
      shown.push(result)
      onResult?.()
    },
    pause: () => pause?.(),
    newPath: () => `/programs/${randomUUID()}`,
  })
  try {
    const file = join(folder.path, 'program.mjs')
    await writeFile(file, `const { mesh, show, pause, newPath } = globalThis['${key}']\n${text}\n`)
    await import(pathToFileURL(file).href)
    return shown
  } finally {
    Reflect.deleteProperty(globalThis, key)
  }
}

const brief = (value: unknown): string =>
  inspect(value, { breakLength: Infinity, compact: true, maxArrayLength: 30 })

/** Compares a run on `mesh` with a run on plain iterators. An error is a failure too, except as `losesPeer` allows. */
export async function checkProgram(
  program: Program,
  mesh: unknown,
  hooks?: Hooks,
): Promise<Failure | undefined> {
  const { family, seed, text } = program
  const report = (what: string) => `${family}, seed ${seed}: ${what}\n\n${text}\n`
  const expected = await run(text, plainMesh()).catch((cause: unknown) => {
    throw new Error(report('the oracle failed'), { cause })
  })
  try {
    const actual = await run(text, mesh, hooks)
    const at = expected.findIndex((result, index) => !isDeepStrictEqual(actual[index], result))
    if (at === -1) return undefined
    return {
      kind: 'wrong',
      report: report(`result ${at} is ${brief(actual[at])}, not ${brief(expected[at])}`),
    }
  } catch (error) {
    const isRandom = text.includes('Math.random')
    if (hooks?.losesPeer && isRandom && String(error).includes('came out different')) return undefined
    return { kind: 'error', report: report(String(error)) }
  }
}
