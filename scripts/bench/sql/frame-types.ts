import { symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { cpuSeconds, run } from '../bench-mesh.ts'
import { median, ms, type Figures } from '../figures.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const TSC = join(ROOT, 'node_modules/typescript/bin/tsc')
const COLUMNS = 100
const TARGET_MS = 1000
const TYPES = ['number', 'string', 'number | null', 'Date', 'string | null']
const HEADER = `import { count, createLocal, when } from 'shoal'\nconst mesh = createLocal()\n`

interface Checked {
  checkMs: number
  processorMs: number
  instantiations: number
}

/** What the type checker spends on a chain of 30 steps over 100 columns, beyond a program that only imports Shoal. */
export async function frameTypes(figures: Figures, { rounds }: { rounds: number }): Promise<void> {
  await using folder = await tempFolder('frame-types')
  // Users' programs see the package's declarations, not its sources.
  const emit = ['--emitDeclarationOnly', '--outDir', join(folder.path, 'shoal')]
  await run([TSC, '--project', join(ROOT, 'tsconfig.package.json'), ...emit])
  await symlink(join(ROOT, 'node_modules'), join(folder.path, 'node_modules'))
  await writeFile(join(folder.path, 'package.json'), JSON.stringify({ type: 'module' }))
  const config = {
    extends: join(ROOT, 'tsconfig.json'),
    compilerOptions: { incremental: false, tsBuildInfoFile: null, paths: { shoal: ['./shoal/index.d.ts'] } },
    include: ['program.ts'],
  }
  await writeFile(join(folder.path, 'tsconfig.json'), JSON.stringify(config))
  const empty: Checked[] = []
  const chain: Checked[] = []
  for (let round = 0; round < rounds; round++) {
    empty.push(await check(folder.path, HEADER))
    chain.push(await check(folder.path, HEADER + chainOfSteps()))
  }
  const base = (key: keyof Checked): number => median(empty.map(each => each[key]))
  const beyond = (key: keyof Checked): number => median(chain.map(each => each[key])) - base(key)
  const name = `types of 30 steps over ${COLUMNS} columns`
  figures.add({
    name: `${name}, check time`,
    value: `${ms(beyond('checkMs'))} (${ms(beyond('processorMs'))} of processor)`,
    against: `an empty program ${ms(base('checkMs'))}`,
    score: beyond('checkMs'),
    target: { atMost: TARGET_MS },
  })
  figures.add({
    name: `${name}, instantiations`,
    value: beyond('instantiations').toLocaleString('en'),
    against: `an empty program ${base('instantiations').toLocaleString('en')}`,
  })
}

/** @throws if the program has a type error */
async function check(folder: string, program: string): Promise<Checked> {
  await writeFile(join(folder, 'program.ts'), program)
  const before = cpuSeconds(process.pid, { withChildren: true })
  const report = await run([TSC, '--project', folder, '--extendedDiagnostics', '--singleThreaded'])
  const figure = (label: string): number =>
    Number(new RegExp(`^${label}:\\s+([\\d.]+)`, 'm').exec(report)![1])
  return {
    checkMs: 1000 * figure('Check time'),
    processorMs: 1000 * (cpuSeconds(process.pid, { withChildren: true }) - before),
    instantiations: figure('Instantiations'),
  }
}

/** Each step but the last two has about as many columns as the source. The last lines fail if the types of the rows have been lost on the way. */
function chainOfSteps(): string {
  const fields = Array.from({ length: COLUMNS }, (_, at) => `c${at}: ${TYPES[at % TYPES.length]}`)
  const steps = [1, 2, 3, 4].flatMap(n => [
    `withColumns(e => ({ sum${n}: e.c0.add(e.c${10 * n + 2}).mul(2), label${n}: e.c${10 * n + 1}.upper() }))`,
    `where(e => e.sum${n}.gt(${n}).and(e.c${10 * n + 4}.isNotNull()))`,
    `rename({ c${10 * n}: 'renamed${n}' })`,
    `join(mesh.read.table<{ c1: string; extra${n}: number }>('side${n}'), 'c1', '${n % 2 ? 'left' : 'inner'}')`,
    `drop('c${10 * n + 3}', 'c${10 * n + 5}')`,
    `withColumns(e => ({ c${10 * n + 6}: when(e.extra${n}.gt(e.renamed${n}), e.label${n}).otherwise('none') }))`,
    `join(mesh.read.table<{ key${n}: number; day${n}: Date }>('days${n}'), (l, r) => l.c0.eq(r.key${n}))`,
  ])
  return `
    const rows = await mesh.read.table<{ ${fields.join('; ')} }>('wide')
      .${steps.join('\n      .')}
      .groupBy('label1', 'extra1', 'c99')
      .agg(e => ({ n: count(), total: e.sum4.sum(), last: e.day4.max() }))
      .orderBy(e => e.total.desc())
      .collect()
    export const typed: { label1: string; extra1: number | null; n: number; last: Date | null }[] = rows
    // @ts-expect-error The left join has made it nullable.
    export const unchecked: { extra1: number }[] = rows
  `
}
