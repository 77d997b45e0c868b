import { cp, mkdir, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BenchMesh, run } from './bench-mesh.ts'
import { interleaved, ms, timeMs, type Figures } from './figures.ts'
import { writePhotos } from './support/photos.ts'
import { ProcessorTime } from './support/processor-time.ts'

const IMAGES = 2_000
const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** The example against a plain script with the same function. Each turn is a new program; storing the images is not counted. */
export async function thumbnails(figures: Figures, { rounds }: { rounds: number }): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 2, workers: 1 })
  const [photos, made] = [join(bench.directory, 'photos'), join(bench.directory, 'thumbnails')]
  await writePhotos(photos, IMAGES)
  await mkdir(made)
  await bench.mesh.fs.uploadTree(photos, '/photos')
  const project = join(bench.directory, 'project')
  await cp(join(ROOT, 'examples', 'thumbnails'), project, {
    recursive: true,
    filter: path => !path.endsWith('node_modules'),
  })
  await mkdir(join(project, 'node_modules'))
  await symlink(ROOT, join(project, 'node_modules', 'shoal'))
  await symlink(join(ROOT, 'node_modules', 'sharp'), join(project, 'node_modules', 'sharp'))
  const plain = `
    import { readdir, readFile, writeFile } from 'node:fs/promises'
    import { thumbnail } from ${JSON.stringify(join(project, 'thumbnail.ts'))}
    const [from, to] = process.argv.slice(1)
    const names = (await readdir(from)).values()
    const work = async () => {
      for (const name of names) await writeFile(to + '/' + name, await thumbnail(await readFile(from + '/' + name)))
    }
    await Promise.all([work(), work()])`
  const env = {
    ...process.env,
    SHOAL_PEER: bench.peers[0]!.addresses[0],
    SHOAL_KEY: join(bench.directory, '.shoal', 'mesh.key'),
  }
  const spent = new ProcessorTime(bench, ['mesh'])
  const took = await interleaved(
    rounds,
    spent.of({
      mesh: round => timeMs(() => run([join(project, 'main.ts'), '/photos', `/thumbnails-${round}`], env)),
      plain: () => timeMs(() => run(['--input-type=module', '--eval', plain, photos, made])),
    }),
  )
  const { files } = await bench.mesh.fs.usage('/thumbnails-0')
  if (files < IMAGES) throw new Error(`${files} thumbnails of ${IMAGES} images`)
  spent.report(figures, `${IMAGES} thumbnails`, 'plain')
  figures.add({ name: `${IMAGES} thumbnails`, value: ms(took.mesh), against: `plain ${ms(took.plain)}` })
}
