/** A CommonJS project whose Jest tests run jobs, locally and on a mesh, and expect no warning. */
export const JEST_PROJECT = {
  'package.json': JSON.stringify({ dependencies: { dayjs: '1.11.23', jest: '30.5.2', zod: '4.6.7' } }),
  'jobs.js': `
    const dayjs = require('dayjs')
    const { z } = require('zod')

    dayjs.extend(require('dayjs/plugin/utc'))
    const Row = z.object({ at: z.string() })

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
}
