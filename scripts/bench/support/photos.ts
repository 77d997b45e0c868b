import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import sharp from 'sharp'
import { seededRandom } from '../../../src/base/index.ts'

/** The number of distinct files. They repeat, because encoding takes longer than making a thumbnail. */
const DISTINCT = 20
const GRAIN = { width: 64, height: 48, channels: 3 } as const

/** Writes JPEG files of 1,024 × 768 pixels with smooth random colours. */
export async function writePhotos(directory: string, count: number): Promise<void> {
  const random = seededRandom(1)
  const photos: Uint8Array[] = []
  await mkdir(directory, { recursive: true })
  for (let i = 0; i < count; i++) {
    if (i < DISTINCT) {
      const pixels = Uint8Array.from(
        { length: GRAIN.width * GRAIN.height * GRAIN.channels },
        () => 256 * random.next(),
      )
      photos.push(await sharp(pixels, { raw: GRAIN }).resize(1024, 768).jpeg().toBuffer())
    }
    await writeFile(join(directory, `${i}.jpg`), photos[i % DISTINCT]!)
  }
}
