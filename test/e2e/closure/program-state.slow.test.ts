import { describe, expect, test } from 'vitest'
import { OwnProject } from '../../support/closure/own-project.ts'
import { runEntry } from '../../support/closure/small-programs.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

/** What a program does to packages and to the constants of modules reaches its tasks, or fails the job. */

const cluster = useCluster(1, { workers: 1 })

const refused = (text: string): unknown => expect.stringMatching(new RegExp(`^CLOSURE_REFUSED .*${text}`))

function projectWithMoney(): OwnProject {
  const project = new OwnProject()
  const index = `exports.options = { places: 0 }
    exports.configure = given => void Object.assign(exports.options, given)
    exports.round = x => Number(x.toFixed(exports.options.places))
    exports.audit = file => require('fs').appendFileSync(file, 'once')`
  project.install('money', {}, { 'index.js': index })
  return project
}

describe('a setting in an entry file', () => {
  test.each(['node', 'tsx'] as const)('applies to the jobs that follow it, under %s', async runner => {
    using project = projectWithMoney()
    const main = `import money, { configure, round } from 'money'
      const PLACES = 2, usual = { places: PLACES }
      const mesh = await open()
      const shuffled = mesh.range(1).map(() => round(1.23456)).repartition(1)
      report(await shuffled.first())
      configure(usual)
      await show(mesh, () => round(1.23456))
      money.options.places = 4
      report(await shuffled.first())
      report(warnings)
      await mesh.close()`
    expect(await runEntry(project, cluster(), main, runner)).toEqual([1, 1.23, 1.2346, []])
  })

  test('applies in CommonJS', async () => {
    using project = projectWithMoney()
    project.write('package.json', '{}')
    const main = `import money from 'money'
      money.configure({ places: 2 })
      void open().then(async mesh => (await show(mesh, () => money.round(1.234)), report(warnings), mesh.close()))`
    expect(await runEntry(project, cluster(), main, 'tsx')).toEqual([1.23, []])
  })

  test('fails the job if workers cannot repeat it, and everywhere() is the remedy', async () => {
    using project = projectWithMoney()
    const main = `import { configure, round } from 'money'
      const mesh = await open()
      const places = process.argv.length
      everywhere(() => configure({ places }))
      await show(mesh, () => round(1.234))
      configure({ places: places + 1 })
      await show(mesh, () => round(1.234))
      await mesh.close()`
    expect(await runEntry(project, cluster(), main)).toEqual([
      1.23,
      refused('main.ts:6: .* configures money; put it into everywhere'),
    ])
  })

  test('in a function counts once the function has passed it', async () => {
    using project = projectWithMoney()
    const main = `import { configure, round } from 'money'
      const later = places => { configure({ places }) }
      async function main(places) {
        const mesh = await open()
        await show(mesh, () => round(1.234))
        configure({ places })
        await show(mesh, () => round(1.234))
        await show(mesh, () => 'without the package')
        await mesh.close()
      }
      await main(2)`
    expect(await runEntry(project, cluster(), main)).toEqual([
      1,
      refused('main.ts:6: '),
      'without the package',
    ])
  })

  test('is not confused with other calls, which are neither repeated nor refused', async () => {
    using project = projectWithMoney()
    const main = `import { readFileSync } from 'node:fs'; import _ from 'lodash'; import { audit, round } from 'money'
      audit('audit.log')
      _.set(warnings, 'note', 1)
      const mesh = await open()
      await show(mesh, () => _.identity(round(1.2)))
      report(readFileSync('audit.log', 'utf8'))
      await mesh.close()`
    expect(await runEntry(project, cluster(), main)).toEqual([1, 'once'])
  })
})

test.each([
  [`audit('app.log')\nconfigure({ places: 2 })`, refused('setup.ts:2 changes a file.*import.meta.main')],
  [`globalThis.app.start\nconfigure({ places: 2 })`, refused('setup.ts failed on a worker: TypeError')],
  [`if (import.meta.main) audit('app.log')\nconfigure({ places: 2 })`, 1.23],
  [`configure({ places: 2 })\naudit('app.log')`, 1.23],
])('a module that stops on a worker fails the job if a setting is lost: %j', async (top, expected) => {
  using project = projectWithMoney()
  project.write('setup.ts', `import { audit, configure } from 'money'\n${top}`)
  const main = `import { round } from 'money'
    globalThis.app = {}
    await import('./setup.ts')
    const mesh = await open()
    await show(mesh, () => round(1.234))
    await mesh.close()`
  expect(await runEntry(project, cluster(), main)).toEqual([expected])
})

describe('a constant that workers make themselves', () => {
  test("gets the program's private fields for each job", async () => {
    using project = new OwnProject()
    project.write(
      'lib.ts',
      `class Rates {
        #table = new Map([['usd', 1]])
        #fee = 0
        put(name, rate, fee = 0) { this.#table.set(name, rate); this.#fee = fee }
        convert(n) { return n * this.#table.get('usd') + this.#fee }
      }
      class Ids { #ids = new Map(); get(name) { return this.#ids.getOrInsert(name, this.#ids.size) } }
      export const rates = new Rates(), ids = new Ids()`,
    )
    const main = `import { ids, rates } from './lib.ts'
      const mesh = await open()
      for (const [rate, fee] of [[2, 0], [3, 1], [1, 0]]) {
        rates.put('usd', rate, fee)
        await show(mesh, () => rates.convert(10))
      }
      ids.get('first')
      await show(mesh, () => ids.get('second'))
      report(warnings)
      await mesh.close()`
    expect(await runEntry(project, cluster(), main)).toEqual([20, 31, 10, 1, []])
  })

  test('of a package fails the job only once the program has changed it', async () => {
    using project = new OwnProject()
    project.write(
      'lib.ts',
      `import { LRUCache } from 'lru-cache'; import pino from 'pino'
      export const cache = new LRUCache({ max: 9 }), log = pino({ level: 'silent' })`,
    )
    const main = `import { cache, log } from './lib.ts'
      const mesh = await open()
      log.setBindings({ run: 1 })
      await show(mesh, () => (log.info('task'), cache.set('of the task', 1).size))
      await show(mesh, () => cache.has('usd'))
      cache.set('usd', 2)
      await show(mesh, () => cache.has('usd'))
      await mesh.close()`
    expect(await runEntry(project, cluster(), main)).toEqual([
      1,
      false,
      refused("main.ts:6: .* the program's cache has changed"),
    ])
  })
})

test('a static #private field from the environment needs its variable in envVars', async () => {
  using project = new OwnProject()
  const main = `process.env.API_KEY = 'of the program'
    class Api { static #key = process.env.API_KEY; static key() { return Api.#key } }
    await using mesh = await open(), named = await open({ envVars: { API_KEY: 'named' } })
    for (const each of [mesh, named]) await show(each, () => Api.key())`
  expect(await runEntry(project, cluster(), main)).toEqual([refused('process.env.API_KEY'), 'named'])
})
