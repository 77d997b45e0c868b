import { posix } from 'node:path'
import { connect } from 'shoal'
import { thumbnail } from './thumbnail.ts'

const [input = '/photos', output = '/thumbnails'] = process.argv.slice(2)

await using mesh = await connect()

await mesh
  .binaryFiles(input)
  .mapAsync(
    async ([path, image]) => [`${posix.relative(input, path)}.jpg`, await thumbnail(image)] as const,
    {
      concurrency: 2,
    },
  )
  .saveAsBinaryFiles(output, { mode: 'overwrite' })

console.log(`saved the thumbnails of ${input} in ${output}`)
