import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import { BenchMesh, run } from './bench-mesh.ts'
import { median, ms, type Figures } from './figures.ts'

const PROGRAM = fileURLToPath(new URL('support/packages-program.ts', import.meta.url))
const times = z.object({ firstMs: z.number(), laterMs: z.number() })
type Times = z.infer<typeof times>

/** What packages add to a program's first job and to its later ones. Each program is a new process. */
export async function packages(figures: Figures, { rounds }: { rounds: number }): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, http: false })
  const env = { ...process.env, XDG_CACHE_HOME: join(bench.directory, 'cache') }
  const program = async (kind: 'plain' | 'packages'): Promise<Times> =>
    times.parse(JSON.parse(await run([PROGRAM, bench.directory, kind], env)))

  await program('plain')
  const { firstMs } = await program('packages')
  const { files, sizeBytes } = await bench.mesh.fs.usage('/.packages/archives')
  figures.add({
    name: `first job with new packages (${files} archives, ${(sizeBytes / 1e6).toFixed(0)} MB)`,
    value: ms(firstMs),
  })
  const runs: { plain: Times; packages: Times }[] = []
  for (let round = 0; round < rounds; round++)
    runs.push({ plain: await program('plain'), packages: await program('packages') })
  for (const [name, key, atMost] of [
    ['first job with unchanged packages, extra ms', 'firstMs', 300],
    ['later jobs with packages, extra ms', 'laterMs', 1],
  ] as const) {
    const plain = median(runs.map(each => each.plain[key]))
    const sent = median(runs.map(each => each.packages[key]))
    figures.add({
      name,
      value: ms(sent),
      against: `${ms(plain)} without`,
      score: sent - plain,
      target: { atMost },
    })
  }
}
