import { join } from 'node:path'
import type { LocalCluster } from '../cluster/local-cluster.ts'
import type { OwnProject } from './own-project.ts'

/** Programs that test the edge cases of "Your own modules" in docs/concepts/closures.md. `main` is the entry file. */

const DAYJS = `import dayjs from 'dayjs'\nimport format from 'dayjs/plugin/customParseFormat.js'\n`
const DAY = "dayjs(`0${n}/11/2026`, 'DD/MM/YYYY').format('YYYY-MM-DD')"
const ZOD = `import { z } from 'zod'\n`
const SERVER = `import { createServer } from 'node:http'\n`
const main = `import { f } from './lib.ts'\nawait check(n => f(n))`
const lib = `import dayjs from 'dayjs'\nexport const f = n => ${DAY}`

const HARD_CASES: Record<string, Record<string, string>> = {
  // Values that cannot be copied
  'exported-schema': {
    lib: `${ZOD}export const Row = z.number()`,
    main: `import { Row } from './lib.ts'\nawait check(n => Row.parse(n))`,
  },
  'barrel-and-default': {
    row: `${ZOD}export default z.number()`,
    lib: `export { default as Row } from './row.ts'`,
    main: `import * as lib from './lib.ts'\nawait check(n => lib.Row.parse(n))`,
  },
  'arrow-in-module': {
    lib: `${ZOD}const Row = z.number()\nexport const job = (check, k) => check(n => Row.parse(n) * k)`,
    main: `import { job } from './lib.ts'\nawait job(check, 5)`,
  },
  'schema-as-argument': {
    lib: `${ZOD}export const Row = z.number()`,
    main: `import { Row } from './lib.ts'\nconst job = schema => check(n => schema.parse(n))\nawait job(Row)`,
  },
  instanceof: {
    lib: `export class Scale { #by = 3 }\nexport const scale = new Scale()`,
    main: `import { Scale, scale } from './lib.ts'\nawait check(() => scale instanceof Scale)`,
  },
  'json-import': {
    'rates.json': '{"k":4}',
    lib: `${ZOD}import rates from './rates.json' with { type: 'json' }\nconst Row = z.number()\nexport const f = n => Row.parse(n) * rates.k`,
    main,
  },
  // State that changes after the import
  'changed-let': {
    lib: `let k = 1\nexport const set = v => { k = v }, f = n => n * k`,
    main: `import { f, set } from './lib.ts'\nset(7)\nawait check(n => f(n))`,
  },
  'changed-beside-setting': {
    lib: `${DAYJS}dayjs.extend(format)\nlet k = 1\nexport const options = { m: 1 }, set = v => { k = v }, f = n => ${DAY} + k + options.m`,
    main: `import { f, set, options } from './lib.ts'\nset(7)\noptions.m = 8\nawait check(n => f(n))`,
  },
  'changed-under-schema': {
    lib: `${ZOD}let limit = 9\nexport const set = v => { limit = v }, Row = z.number().refine(n => n < limit)`,
    main: `import { Row, set } from './lib.ts'\nset(2)\nawait check(n => Row.safeParse(n).success)`,
  },
  'client-made-later': {
    lib: `${ZOD}let schema\nexport const init = max => { schema = z.number().max(max) }, f = n => schema?.safeParse(n).success`,
    main: `import { f, init } from './lib.ts'\ninit(2)\nawait check(n => f(n))`,
  },
  'large-table-filled-later': {
    lib: `export const table = new Map(), f = n => table.get(n)?.length`,
    main: `import { f, table } from './lib.ts'\ntable.set(1, 'x'.repeat(2e6))\nawait check(n => f(n))`,
  },
  'cache-filled-later': {
    lib: `import { LRUCache } from 'lru-cache'\nexport const cache = new LRUCache({ max: 9 }), f = n => cache.get(n)`,
    main: `import { f, cache } from './lib.ts'\ncache.set(1, 5)\nawait check(n => f(n))`,
  },
  'logger-used-in-entry': {
    lib: `import pino from 'pino'\nexport const log = pino(), f = n => (log.debug(n), n)`,
    main: `import { f, log } from './lib.ts'\nlog.debug('start')\nawait check(n => f(n))`,
  },
  'cache-filled-in-callback': {
    lib: `import { LRUCache } from 'lru-cache'\nexport const cache = new LRUCache({ max: 9 }), f = n => cache.get(n)`,
    main: `import { f, cache } from './lib.ts'\nawait Promise.all([1].map(async n => cache.set(n, 5)))\nawait check(n => f(n))`,
  },
  // Modules that configure a package
  'setup-module': { setup: `${DAYJS}dayjs.extend(format)`, lib, main: `import './setup.ts'\n${main}` },
  'setup-function': {
    lib: `${DAYJS}function setUp() { if (dayjs) dayjs.extend(format) }\nsetUp()\nexport const f = n => ${DAY}`,
    main,
  },
  'plugins-for-each': {
    lib: `${DAYJS};[format].forEach(plugin => dayjs.extend(plugin))\nexport const f = n => ${DAY}`,
    main,
  },
  'configured-re-export': {
    lib: `${DAYJS}dayjs.extend(format)\nexport default dayjs`,
    main: `import dayjs from './lib.ts'\nawait check(n => ${DAY})`,
  },
  'bare-import': {
    main: `import dayjs from 'dayjs'\nimport 'dayjs/locale/de.js'\nawait check(n => dayjs(new Date(2026, n, 15)).locale('de').format('MMMM'))`,
  },
  'setting-with-result': {
    lib: `${DAYJS}const configured = dayjs.extend(format)\nexport const f = n => ${DAY}`,
    main,
  },
  'setting-in-callback': {
    lib: `${DAYJS}await Promise.resolve().then(() => dayjs.extend(format))\nexport const f = n => ${DAY}`,
    main,
  },
  'setting-passed-to-then': {
    lib: `${DAYJS}function setUp() { dayjs.extend(format) }\nawait Promise.resolve().then(setUp)\nexport const f = n => ${DAY}`,
    main,
  },
  'plugins-mapped': {
    lib: `${DAYJS}const plugins = [format].map(plugin => dayjs.extend(plugin))\nexport const f = n => ${DAY}`,
    main,
  },
  'unawaited-setting': {
    lib: `${DAYJS}Promise.resolve().then(() => dayjs.extend(format))\nexport const f = n => dayjs(n).valueOf()`,
    main,
  },
  'locale-read-beside-server': {
    lib: `${SERVER}${DAYJS}createServer().listen(0, '127.0.0.1')\nconst locale = dayjs.locale()\nexport const f = n => dayjs(n).valueOf()`,
    main,
  },
  'private-static-set-by-module': {
    lib: `${ZOD}class Scale { static #by = 1; static set(by) { Scale.#by = by } static of(n) { return z.number().parse(n) * Scale.#by } }\nScale.set(5)\nexport const f = n => Scale.of(n)`,
    main,
  },
  'private-static-set-by-entry': {
    lib: `${ZOD}export class Scale { static #by = 1; static set(by) { Scale.#by = by } static of(n) { return z.number().parse(n) * Scale.#by } }`,
    main: `import { Scale } from './lib.ts'\nScale.set(5)\nawait check(n => Scale.of(n))`,
  },
  'global-set-by-entry': {
    lib: `${ZOD}export const Row = z.number().transform(n => n * (globalThis.hardRate ?? 1))`,
    main: `import { Row } from './lib.ts'\nglobalThis.hardRate = 5\nawait check(n => Row.parse(n))`,
  },
  // The entry file
  'entry-setting-with-result': { main: `${DAYJS}const day = dayjs.extend(format)\nawait check(n => ${DAY})` },
  'entry-setting': { main: `${DAYJS}dayjs.extend(format)\nawait check(n => ${DAY})` },
  'entry-calls-setup': {
    lib: `${DAYJS}export function setUp() { dayjs.extend(format) }\nexport const f = n => ${DAY}`,
    main: `import { f, setUp } from './lib.ts'\nsetUp()\nawait check(n => f(n))`,
  },
  'entry-schema': { main: `${ZOD}const Row = z.number()\nawait check(n => Row.parse(n))` },
  'entry-everywhere': {
    main: `${DAYJS}${ZOD}everywhere(() => dayjs.extend(format))\nconst Row = everywhere(() => z.number())\nawait check(n => Row.parse(n) + ${DAY})`,
  },
  'named-variable': {
    main: `process.env.TAX_RATE = '19'\nawait check(n => n * process.env.TAX_RATE, { TAX_RATE: '19' })`,
  },
  // Top-level code that must not run again on workers
  'server-beside-function': {
    lib: `${SERVER}import dayjs from 'dayjs'\ncreateServer((_, out) => { out.end(dayjs().format()) }).listen(0, '127.0.0.1')\nexport const f = n => dayjs(n).valueOf()`,
    main,
  },
  'server-beside-setting': {
    lib: `${SERVER}${DAYJS}dayjs.extend(format)\ncreateServer().listen(0, '127.0.0.1')\nexport const f = n => ${DAY}`,
    main,
  },
  'server-beside-idle-setting': {
    lib: `${SERVER}${DAYJS}dayjs.extend(format)\ncreateServer().listen(0, '127.0.0.1')\nexport const f = n => dayjs(n).valueOf()`,
    main,
  },
  'request-beside-setting': {
    lib: `${DAYJS}dayjs.extend(format)\nawait fetch('http://127.0.0.1:' + globalThis.port)\nexport const f = n => dayjs(n).valueOf()`,
    main: `${SERVER}const server = createServer((_, out) => out.end())\nawait new Promise(done => server.listen(0, '127.0.0.1', done))\nglobalThis.port = server.address().port\nconst { f } = await import('./lib.ts')\nawait check(n => f(n))`,
  },
  'unrelated-configuration': {
    config: `${ZOD}export const port = z.number().parse(globalThis.port)`,
    main: `${ZOD}globalThis.port = 1\nawait import('./config.ts')\nawait check(n => z.number().parse(n))`,
  },
  'logger-with-file': {
    lib: `import pino from 'pino'\nconst log = pino(pino.destination({ dest: 'rows.log', sync: true }))\nexport const f = n => (log.debug(n), n)`,
    main,
  },
  'mesh-beside-schema': {
    lib: `${ZOD}import { createLocal } from 'shoal'\nexport const mesh = createLocal()\nconst Row = z.number()\nexport const f = n => Row.parse(n)`,
    main,
  },
  'write-beside-schema': {
    lib: `${ZOD}import { writeFileSync } from 'node:fs'\nwriteFileSync(new URL('started.txt', import.meta.url), '')\nconst Row = z.number()\nexport const f = n => Row.parse(n)`,
    main,
  },
  'imports-the-entry': {
    lib: `${ZOD}import './main.ts'\nconst Row = z.number()\nexport const f = n => Row.parse(n)`,
    main,
  },
  // Further cases
  'passed-directly': {
    lib: `import _ from 'lodash'\nexport const square = _.memoize(n => n * n)`,
    main: `import { square } from './lib.ts'\nawait check(square)`,
  },
  'package-object-in-entry': {
    main: `import { de } from 'date-fns/locale/de'\nawait check(n => de.localize.month(n))`,
  },
  'private-symbol': {
    lib: `const KEY = Symbol('key'), row = { [KEY]: 4 }\nexport const f = n => n * row[KEY]`,
    main,
  },
  'sentinel-of-schema': {
    lib: `${ZOD}export const NONE = {}, Row = z.number().transform(n => (n > 1 ? n : NONE))`,
    main: `import { NONE, Row } from './lib.ts'\nawait check(n => Row.parse(n) === NONE)`,
  },
  'map-under-schema': {
    lib: `${ZOD}export const known = new Set(), Row = z.number().refine(n => known.has(n))`,
    main: `import { known, Row } from './lib.ts'\nknown.add(2)\nawait check(n => Row.safeParse(n).success)`,
  },
  'static-changed-later': {
    lib: `export class Scale { static by = 1; #on = true; of(n) { return n * Scale.by } }\nexport const scale = new Scale()`,
    main: `import { Scale, scale } from './lib.ts'\nScale.by = 5\nawait check(n => scale.of(n))`,
  },
  'schema-of-arguments': {
    lib: `${ZOD}const max = process.argv.includes('--strict') ? 1 : 9\nexport const Row = z.number().max(max)`,
    main: `import { Row } from './lib.ts'\nawait check(n => Row.parse(n))`,
  },
  'commonjs-module': {
    'lib.cjs': `const dayjs = require('dayjs')\ndayjs.extend(require('dayjs/plugin/customParseFormat.js'))\nconst { z } = require('zod')\nconst Row = z.number()\nconst f = n => Row.parse(n) + ${DAY}\nmodule.exports = { f }`,
    main: `import { f } from './lib.cjs'\nawait check(n => f(n))`,
  },
  'exit-beside-setting': {
    lib: `${DAYJS}dayjs.extend(format)\nif (!globalThis.isReady) process.exit(1)\nexport const f = n => ${DAY}`,
    main: `globalThis.isReady = true\nconst { f } = await import('./lib.ts')\nawait check(n => f(n))`,
  },
  'unawaited-beside-setting': {
    lib: `${DAYJS}dayjs.extend(format)\nconst warm = async () => void (await fetch('data:,'))\nwarm()\nexport const f = n => ${DAY}`,
    main,
  },
  'program-beside-setting': {
    lib: `${DAYJS}import { createLocal } from 'shoal'\ndayjs.extend(format)\nconst start = async () => createLocal()\nstart()\nexport const f = n => dayjs(n).valueOf()`,
    main,
  },
  'import-everything': {
    lib: `${DAYJS}const configured = dayjs.extend(format)\nexport const f = n => ${DAY}`,
    main: `import { f } from './lib.ts'\nawait check(n => f(n), {}, 'import')`,
  },
}

export interface Verdict {
  /** `noisy` is a correct result with a warning, and `warned` is a wrong result with a warning. */
  outcome: 'right' | 'noisy' | 'warned' | 'refused' | 'wrong'
  /** The error, or the warnings. */
  text: string
}

const CHECK = `
import { connect, createLocal } from 'shoal'
export { everywhere } from 'shoal'
export const verdicts = []
let warnings = []
const open = runtimeEnv => (process.env.SHOAL_PEER ? connect : createLocal)({ runtimeEnv, onWarning: text => warnings.push(text) })
export const usual = await open({})
export async function check(fn, envVars, modules = 'auto') {
  await using own = envVars && (await open({ envVars, modules }))
  const mesh = own ?? usual
  warnings = []
  try {
    const got = JSON.stringify(await mesh.parallelize([1, 2, 3], 1).mapAsync(fn).collect())
    const isRight = got === JSON.stringify(await Promise.all([1, 2, 3].map(n => fn(n))))
    const [quiet, loud] = isRight ? ['right', 'noisy'] : ['wrong', 'warned']
    verdicts.push({ outcome: warnings.length > 0 ? loud : quiet, text: warnings.join('\\n') })
  } catch (error) {
    verdicts.push({ outcome: 'refused', text: error.message })
  }
}`

/** Runs the cases in one process, on the cluster if one is given and otherwise locally. */
export async function runHardCases(
  project: OwnProject,
  runner: 'node' | 'tsx',
  cluster?: LocalCluster,
  only?: string[],
): Promise<Record<string, Verdict>> {
  // everywhere() affects the rest of the process, so the case that calls it runs last.
  const names = (only ?? Object.keys(HARD_CASES)).toSorted(
    (a, b) => Number(a.endsWith('everywhere')) - Number(b.endsWith('everywhere')),
  )
  project.write('check.ts', CHECK)
  const withDayjs = names.filter(name => JSON.stringify(HARD_CASES[name]).includes('dayjs'))
  for (const name of withDayjs) project.copyDayjs(name)
  for (const [index, name] of names.entries()) {
    // A context reports each warning only once, so give every case different line numbers.
    const gap = '\n'.repeat(10 * index)
    for (const [file, text] of Object.entries(HARD_CASES[name]!)) {
      const head = file === 'main' ? `import { check, everywhere } from '../check.ts'; ` : ''
      project.write(join(name, file.includes('.') ? file : `${file}.ts`), gap + head + text)
    }
  }
  project.write(
    'cases.ts',
    `import { markEntry } from '${new URL('../../../src/rdd/client.ts', import.meta.url).href}'
    import { usual, verdicts } from './check.ts'
    // With all copies in the first bundle, few cases need a new worker.
    const copies = []
    for (const name of ${JSON.stringify(withDayjs)}) copies.push((await import('./' + name + '/node_modules/dayjs/dayjs.min.js')).default)
    await usual.range(0, 1, 1, 1).map(() => copies.length).count()
    for (const name of ${JSON.stringify(names)}) {
      markEntry(name + '/main.ts')
      await import('./' + name + '/main.ts')
      console.log('REPORT', JSON.stringify([name, verdicts.pop()]))
    }
    process.exit()`,
  )
  return Object.fromEntries((await project.run(runner, ['cases.ts'], cluster)) as [string, Verdict][])
}
