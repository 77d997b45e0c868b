import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { OwnProject } from '../../support/closure/own-project.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const cluster = useCluster(1)

const FILES = {
  'schema.ts': `import { z } from 'zod'
    export enum Level { Low, High }
    export let limit = 9
    export const setLimit = (value: number) => { limit = value }
    export const Small = z.number().refine(n => n < limit)
    export const { Text, Flag } = { Text: z.string(), Flag: z.boolean() }
    export const Checked = z.number().transform((n): number => {
      throw Object.assign(new RangeError('in line 8'), { code: 'E8' })
    })
    export default z.enum(Level)`,
  'day.ts': `import dayjs from 'dayjs'
    import format from 'dayjs/plugin/customParseFormat.js'
    import * as path from 'node:path'
    import { z } from 'zod'
    dayjs.extend(format)
    export const unused = new WeakSet(), options = { suffix: '' }, Digit = z.number().max(9)
    export const day = (n: number) => path.join(dayjs('0' + n + '/11/2026', 'DD/MM/YYYY').format('MM-DD'), options.suffix)
    export function check(n: number): number {
      // The comment moves the next line.

      throw new Error('in line 11')
    }`,
  'counter.ts': `export let count: number
    export function next() { count = (count ?? 0) + 1 }
    export const current = () => count`,
  'index.ts': `export * from './day.js'
    export { Small, Text as Word, default as Levels } from './schema.js'
    export * as schemas from './schema.js'`,
  'main.ts': `import { connect, createLocal } from 'shoal'
    import { z } from 'zod'
    import { check, day, Digit, Levels, options, schemas, Small, Word } from './index.js'
    import { Checked, Level, setLimit } from './schema.js'
    import { current, next } from './counter.js'
    async function main(open: typeof connect) {
      const warnings: string[] = []
      const mesh = await open({ onWarning: text => warnings.push(text) })
      const numbers = mesh.range(1, Digit.parse(3), 1, 1)
      const failure = (error: any) => [error.message, error.cause.stack, error.cause.code]
      const parsed = (schema: z.ZodType) => numbers.map(n => schema.parse(n)).collect()
      setLimit(2)
      Object.assign(options, { suffix: 's' })
      const rows = [
        await parsed(Digit),
        await numbers.map(n => [Small.safeParse(n).success, Word.parse(day(n)), schemas.Flag.parse(true)]).collect(),
        await numbers.map(n => Level[Levels.parse(z.number().parse(n) - 1)]).collect(),
      ]
      const failures = [
        await numbers.map(check).count().catch(failure),
        await numbers.map(n => Checked.parse(n)).count().catch(failure),
      ]
      const quiet = [...warnings]
      const counted = await numbers.map(() => next()).map(() => current()).collect()
      console.log('REPORT', JSON.stringify({ rows, failures, quiet, counted }))
      await mesh.close()
    }
    main(connect).then(() => process.argv[2] && main(createLocal as any))`,
}

function compile(project: OwnProject, tool: string, args: string): void {
  const command = fileURLToPath(new URL(`../../../node_modules/.bin/${tool}`, import.meta.url))
  execFileSync(command, args.split(' '), { cwd: project.directory })
}

const STARTS: Record<string, (project: OwnProject) => Promise<unknown[]>> = {
  tsx: project => project.run('tsx', ['main.ts', 'local'], cluster()),
  ...Object.fromEntries(
    ['commonjs', 'esnext'].map(module => [
      `tsc --module ${module}`,
      (project: OwnProject) => {
        compile(
          project,
          'tsc',
          `--noCheck --sourceMap --module ${module} --target es2022 --outDir out main.ts`,
        )
        project.write('out/package.json', JSON.stringify({ type: module === 'esnext' ? 'module' : module }))
        return project.run('node', ['out/main.js'], cluster())
      },
    ]),
  ),
}

test.each(Object.keys(STARTS))(
  'a program compiled by %s runs, and its stack traces use source maps',
  async name => {
    using project = new OwnProject()
    for (const [file, text] of Object.entries(FILES)) project.write(file, text)
    const at = (place: string): unknown => expect.stringContaining(`${project.directory}/${place}:`)
    for (const report of await STARTS[name]!(project))
      expect(report).toEqual({
        rows: [
          [1, 2],
          [
            [true, '11-01/s', true],
            [false, '11-02/s', true],
          ],
          ['Low', 'High'],
        ],
        failures: [
          [at('day.ts:11'), at('day.ts:11'), null],
          [at('schema.ts:8'), at('schema.ts:8'), 'E8'],
        ],
        quiet: [],
        counted: [1, 2],
      })
  },
)

describe('the fix that an error message suggests', () => {
  test.each(['esm', 'cjs'])('for a schema in a bundle of format %s works', async format => {
    using project = new OwnProject()
    project.write(
      'main.ts',
      `import { connect } from 'shoal'
      import { Row } from './schema.js'
      connect().then(async mesh => {
        const rows = async () => mesh.range(2).map(n => Row.parse(n)).collect()
        console.log('REPORT', JSON.stringify(await rows().catch(error => error.message)))
        await mesh.close()
      })`,
    )
    const bundled = async (schema: string): Promise<unknown[]> => {
      const file = format === 'esm' ? 'out.mjs' : 'out.cjs'
      project.write(
        'schema.ts',
        `import { everywhere } from 'shoal'\nimport { z } from 'zod'\nexport const Row = ${schema}`,
      )
      const options = `--bundle --minify --packages=external --platform=node --log-level=error`
      compile(project, 'esbuild', `main.ts ${options} --format=${format} --outfile=${file}`)
      return await project.run('node', [file], cluster())
    }
    expect(await bundled('z.number()')).toEqual([expect.stringMatching(/A bundle .* use everywhere\(\)/)])
    expect(await bundled('everywhere(() => z.number())')).toEqual([[0, 1]])
  })

  test('for a mock works', async () => {
    using project = new OwnProject()
    project.write('rate.ts', 'export const rate = () => 1')
    project.write(
      'scale.ts',
      `import { rate } from './rate.ts'\nexport const scale = (n: number) => n * rate()`,
    )
    project.write(
      'mock.test.ts',
      `import { createLocal } from 'shoal'
      import { test, vi } from 'vitest'
      import { scale } from './scale.ts'
      vi.mock('./rate.ts', () => ({ rate: () => 2 }))
      test('it', async () => {
        const mock = vi.fn(() => 2)
        for (const fn of [n => n * mock(), scale]) {
          const rows = async () => createLocal().parallelize([5]).map(fn).collect()
          console.log('REPORT', JSON.stringify(await rows().catch(error => error.message)))
        }
      })`,
    )
    expect(await project.run('vitest', ['mock.test.ts'])).toEqual([
      expect.stringMatching(/"mock": it is a mock.*use a plain function/),
      [10],
    ])
  })
})
