/** A test with the decorators of class-transformer on a class of a module, of the test file and of `everywhere`. */
const DECORATED = {
  'user.js': `
    import { Exclude } from 'class-transformer'
    export class User { name; @Exclude() password }`,
  'user.test.js': `
    import { Exclude, instanceToPlain } from 'class-transformer'
    import { connect, createLocal, everywhere } from 'shoal'
    import { User } from './user'

    class Here { name; @Exclude() password }
    class Plain { name; password }
    const Made = everywhere(() => {
      class Made { name; @Exclude() password }
      return Made
    })

    test.each([createLocal, connect])('an excluded field stays hidden, or the job is refused: %#', async open => {
      const mesh = await open({ onWarning: text => { throw new Error(text) } })
      const row = { name: 'ada', password: 'secret' }
      const shown = type => mesh.parallelize([row]).map(each => instanceToPlain(Object.assign(new type(), each))).first()
      try {
        expect(new Plain()).toBeInstanceOf(Plain)
        expect([await shown(User), await shown(Made), await shown(Plain)]).toEqual([{ name: 'ada' }, { name: 'ada' }, row])
        await expect(shown(Here)).rejects.toThrow(/"Here".*a test file.*to a module of its own/)
      } finally {
        await mesh.close()
      }
    }, 120_000)`,
}

const BABEL_PLUGINS = [
  ['@babel/plugin-proposal-decorators', { version: 'legacy' }],
  '@babel/plugin-transform-class-properties',
  '@babel/plugin-transform-modules-commonjs',
]
const SWC = {
  jsc: {
    target: 'es2022',
    parser: { syntax: 'ecmascript', decorators: true },
    transform: { legacyDecorator: true },
  },
}

/** A CommonJS project whose Jest tests run jobs, locally and on a mesh, and check their warnings. */
export const JEST_PROJECT = {
  'package.json': JSON.stringify({
    dependencies: {
      '@babel/core': '8.1.10',
      '@babel/plugin-proposal-decorators': '8.1.7',
      '@babel/plugin-transform-class-properties': '8.1.5',
      '@babel/plugin-transform-modules-commonjs': '8.1.10',
      '@swc/core': '1.16.32',
      '@swc/jest': '0.2.39',
      'class-transformer': '0.5.1',
      dayjs: '1.12.0',
      jest: '30.5.2',
      zod: '4.7.4',
    },
    jest: {
      transform: {
        '/by-babel/': ['babel-jest', { plugins: BABEL_PLUGINS }],
        '/by-swc/': ['@swc/jest', SWC],
        '\\.js$': 'babel-jest',
      },
    },
  }),
  ...Object.fromEntries(
    ['by-babel', 'by-swc'].flatMap(folder =>
      Object.entries(DECORATED).map(([file, text]) => [`${folder}/${file}`, text]),
    ),
  ),
  // V8 collects the scripts of these two, which have no functions.
  'settings.js': `require('dayjs').extend(require('dayjs/plugin/utc'))`,
  'row.js': `
    const { z } = require('zod')
    const Row = z.object({ at: z.string() })
    module.exports = { Row }`,
  'jobs.js': `
    const dayjs = require('dayjs')
    const { Row } = require('./row')
    require('./settings')

    exports.total = (mesh, rate) => mesh.parallelize([1, 2, 3]).map(n => n * rate).sum()
    exports.days = (mesh, rows) => mesh.parallelize(rows).map(row => dayjs.utc(Row.parse(row).at).date()).collect()`,
  'jobs.test.js': `
    const { connect, createLocal } = require('shoal')
    const { days, total } = require('./jobs')

    jest.setTimeout(120_000)

    describe.each([['locally', createLocal], ['on a mesh', connect]])('%s', (_, open) => {
      const warnings = []
      let mesh
      beforeAll(async () => {
        gc()
        mesh = await open({ onWarning: text => warnings.push(text) })
      })
      afterEach(() => expect(warnings).toEqual([]))
      afterAll(() => mesh.close())

      test('a closure', async () => {
        expect(await total(mesh, 3)).toBe(18)
      })
      test('packages, a setting and a schema', async () => {
        expect(await days(mesh, [{ at: '2027-01-02T23:30:00-05:00' }])).toEqual([3])
      })
      test('a captured Map, and dates in rows', async () => {
        const names = new Map([[1970, 'start']])
        const rows = mesh.parallelize([new Date(0)]).map(at => ({ at, name: names.get(at.getUTCFullYear()) }))
        expect(await rows.collect()).toStrictEqual([{ at: new Date(0), name: 'start' }])
      })
      test('SQL', async () => {
        expect(await mesh.sql('select 40 + 2 as n').collect()).toEqual([{ n: 42 }])
      })
    })`,
  'rate.js': `exports.rate = () => 1`,
  'price.js': `
    const { z } = require('zod')
    const { rate } = require('./rate')
    const Price = z.number().transform(n => n * rate())
    module.exports = { Price }`,
  'factory.test.js': `
    const { createLocal } = require('shoal')

    jest.mock('./rate', () => ({ rate: () => 10, unused: jest.fn(), log: { info: jest.fn() } }))
    // As ts-jest compiles an import.
    const rate_1 = require('./rate')

    test('only the mocks that a function uses are refused', async () => {
      const mesh = createLocal()
      expect(await mesh.range(1).map(() => (0, rate_1.rate)()).collect()).toEqual([10])
      expect(() => mesh.range(1).map(() => (0, rate_1.unused)())).toThrow('it is a mock')
      await mesh.close()
    }, 120_000)`,
  'mock.test.js': `
    const { createLocal } = require('shoal')
    const { Price } = require('./price')

    jest.mock('./rate', () => ({ rate: () => 10 }))

    test('a mock that workers would lack causes a warning', async () => {
      const warnings = []
      const mesh = createLocal({ onWarning: text => warnings.push(text) })
      await mesh.range(1).map(n => Price.parse(n)).collect()
      await mesh.close()
      expect(warnings).toContainEqual(expect.stringContaining("without the test's mock of './rate'"))
    }, 120_000)`,
}
