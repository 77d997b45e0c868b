/** A Next.js application whose route runs jobs, and returns what each gave or threw. */
export const NEXT_PROJECT = {
  'package.json': JSON.stringify({
    dependencies: {
      next: '16.5.3',
      react: '19.3.1',
      'react-dom': '19.3.1',
      zod: '4.7.4',
      dayjs: '1.12.0',
      'decimal.js': '10.6.0',
    },
  }),
  'next.config.mjs': `export default { serverExternalPackages: process.env.EXTERNAL?.split(',') ?? [] }`,
  'lib/money.ts': `
    import Decimal from 'decimal.js'
    Decimal.set({ precision: 3 })
    export const third = (text: string): string => new Decimal(text).div(3).toString()`,
  'lib/dates.js': `
    import dayjs from 'dayjs'
    import 'dayjs/locale/de'
    import { everywhere } from 'shoal'
    everywhere(() => dayjs.locale('de'))
    export const month = text => dayjs(new Date(2020, Number(text), 1)).format('MMMM')`,
  'app/api/job/route.js': `
    import { createHash } from 'node:crypto'
    import { connect, everywhere } from 'shoal'
    import { z } from 'zod'
    import { month } from '../../../lib/dates.js'
    import { third } from '../../../lib/money'

    export const dynamic = 'force-dynamic'
    const Refused = z.coerce.number()
    const Count = everywhere(() => z.coerce.number())

    export async function GET() {
      const mesh = await connect()
      const suffix = '!'
      const run = fn => Promise.try(() => mesh.parallelize(['4']).map(fn).first()).catch(error => error.message)
      const results = {
        closure: await run(text => text + suffix),
        crypto: await run(text => createHash('md5').update(text).digest('hex')),
        schema: await run(text => Refused.parse(text)),
        everywhere: await run(text => Count.parse(text)),
        setting: await run(third),
        settingEverywhere: await run(month),
      }
      await mesh.close()
      return Response.json(results)
    }`,
}
