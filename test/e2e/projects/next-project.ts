/** A Next.js application whose route runs jobs, and returns what each gave or threw. */
export const NEXT_PROJECT = {
  'package.json': JSON.stringify({
    dependencies: { next: '16.5.3', react: '19.3.1', 'react-dom': '19.3.1', zod: '4.7.4' },
  }),
  'next.config.mjs': `export default { serverExternalPackages: process.env.EXTERNAL?.split(',') ?? [] }`,
  'app/api/job/route.js': `
    import { createHash } from 'node:crypto'
    import { connect, everywhere } from 'shoal'
    import { z } from 'zod'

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
      }
      await mesh.close()
      return Response.json(results)
    }`,
}
