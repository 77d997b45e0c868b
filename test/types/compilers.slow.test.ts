import { spawnSync } from 'node:child_process'
import { cpSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { copyDeclarations } from '../../scripts/package/copy-declarations.ts'
import { tempFolder } from '../support/temp-folder.ts'

const ROOT = join(import.meta.dirname, '../..')
const NATIVE = join(ROOT, 'node_modules/typescript/bin/tsc')
/** TypeScript 6 continues the compiler of 5.9. `OTHER_TSC` is the path of any other version's `tsc`. */
const OTHER = process.env['OTHER_TSC'] ?? join(ROOT, 'tools/docs/node_modules/typescript/bin/tsc')
const SHARED_STEPS = 'test/types/shared-steps.test.ts'

const MISSPELT = [
  ...['select', 'drop', 'dropNulls', 'dropDuplicates', 'groupBy', 'orderBy', 'describe'].flatMap(step => [
    `${step}('orgin')`,
    `${step}('delay', 'orgin')`,
  ]),
  `select(e => ({ from: e.orgin }))`,
  `orderBy(e => e.orgin)`,
  `where(e => e.orgin.eq('OSL'))`,
  `where(e => e.place.field('orgin').isNull())`,
  `rename({ orgin: 'from' })`,
  `fillNulls({ delay: 0, orgin: '' })`,
  `mapColumns(['origin', 'orgin'], column => column)`,
  `explode('orgin')`,
  `drop('stops').explode('orgin')`,
  `join(airports, 'orgin')`,
  `join(airports, ['origin', 'orgin'], 'left')`,
  `join(airports.drop('origin'), 'orgin')`,
  `join(airports, (e, a) => e.origin.eq(a.orgin), 'semi')`,
  `groupBy().pivot('orgin', ['OSL'])`,
  `unpivot(['orgin'], ['delay'], 'name', 'value')`,
  `unpivot([], ['orgin'], 'name', 'value')`,
]
const LINES = MISSPELT.flatMap(step => [
  `void ((df: DataFrame<Trip>) => df.${step})`,
  `void (<R extends Trip>(df: DataFrame<R>) => df.${step})`,
])
const DECLARATIONS = `
  import type { DataFrame } from './src/index.ts'
  type Trip = { origin: string; delay: number; stops: string[]; place: { origin: string } }
  declare const airports: DataFrame<{ origin: string; city: string }>`

const folder = await tempFolder('compilers')
afterAll(() => folder[Symbol.asyncDispose]())

function run(...args: string[]): string {
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder.path, encoding: 'utf8' })
  return stdout + stderr
}

beforeAll(async () => {
  for (const file of ['package.json', SHARED_STEPS]) cpSync(join(ROOT, file), join(folder.path, file))
  symlinkSync(join(ROOT, 'node_modules'), join(folder.path, 'node_modules'))
  writeFileSync(join(folder.path, 'misspelt.ts'), LINES.join('\n') + DECLARATIONS)
  await copyDeclarations(join(folder.path, 'src'))
})

test.each([
  ['the native compiler', NATIVE],
  ['an older compiler', OTHER],
])('%s accepts shared steps, and prints each misspelt name', (_, tsc) => {
  const flags = '--noEmit --strict --skipLibCheck --allowImportingTsExtensions --module nodenext --types node'
  const errors = run(tsc, ...flags.split(' '), 'misspelt.ts', SHARED_STEPS).split(/\n(?=\S)/)
  expect(errors.filter(error => !error.startsWith('misspelt.ts'))).toEqual([])
  const outcomes = LINES.map((line, at) => ({
    line,
    message: errors.find(error => error.startsWith(`misspelt.ts(${at + 1},`)),
  }))
  expect(outcomes.filter(({ message }) => !message?.includes('orgin'))).toEqual([])
})
