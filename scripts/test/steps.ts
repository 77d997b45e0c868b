import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { delimiter, resolve } from 'node:path'
import { headCommit } from './git.ts'

export interface Step {
  name: string
  command: string[]
  env?: NodeJS.ProcessEnv
  /** The test files of a command that takes vitest's arguments. They pass or fail one by one. */
  files?: string[]
}

export const JUPYTER_BIN = 'node_modules/.cache/jupyter/bin'

export function vitest(project: string): string[] {
  return ['vitest', 'run', '--project', project, '--reporter=minimal']
}

/** Some rounds of the chaos scenarios of one file whose titles contain a text. */
export function scenario(name: string, title: string, rounds: number): Step {
  const file = `test/chaos/${name}.chaos.test.ts`
  // vitest succeeds when no test has the title.
  if (!readFileSync(file, 'utf8').includes(title)) throw new Error(`${file} has no scenario "${title}"`)
  return {
    name: `chaos-${name}`,
    command: [...vitest('chaos'), '--testNamePattern', title],
    env: { SHOAL_ROUNDS: String(rounds) },
    files: [file],
  }
}

export function leaderScenario(): Step {
  return scenario('jobs', 'the leader is killed at a random moment of a job', 3)
}

/** The offset of `inRotation`. */
export function rotationOffset(): string {
  return process.env['SHOAL_ROTATION'] ?? String(Number.parseInt(headCommit().slice(0, 4), 16))
}

const interruption = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => {
    interruption.abort()
    process.exit(130)
  })

/** @returns whether the step passed */
export async function runStep({ command: [program, ...args], env, files = [] }: Step): Promise<boolean> {
  const PATH = [resolve('node_modules/.bin'), resolve(JUPYTER_BIN), process.env['PATH']].join(delimiter)
  const child = spawn(program!, [...args, ...files], {
    env: { CI: 'true', ...process.env, PATH, SHOAL_REQUIRE_TOOLS: '1', ...env },
    stdio: ['ignore', 'inherit', 'inherit'],
    signal: interruption.signal,
  })
  child.on('error', error => console.error(`${program}: ${error.message}`))
  return await new Promise(settle => child.once('close', code => settle(code === 0)))
}
