import { hash } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { Bucket } from '../../../../../src/rdd/io/remote/s3-bucket.ts'
import { S3Client } from '../../../../../src/rdd/io/remote/s3-client.ts'
import { stageObjects } from '../../../../../src/rdd/io/remote/s3-uploads.ts'
import type { SinkChunk } from '../../../../../src/rdd/plan/inputs/sink-chunks.ts'
import { serve, withLimits } from '../../../../support/rdd/use-s3.ts'

let server: Awaited<ReturnType<typeof serve>>
let bucket: Bucket
let requests: { method: string | undefined; body: Buffer; digest: unknown }[]

beforeAll(async () => {
  server = await serve((request, response) => {
    void buffer(request).then(body => {
      const { method, headers } = request
      requests.push({ method, body, digest: headers['content-md5'] })
      response.writeHead(200, { etag: '"1"' }).end(method === 'POST' ? '<R><UploadId>1</UploadId></R>' : '')
    })
  })
  const credentials = { accessKeyId: 'id', secretAccessKey: 'secret' }
  const client = S3Client.of({ endpoint: server.url, region: 'us-east-1', credentials })
  bucket = new Bucket(client, 's3://bucket', 'bucket', {})
})

beforeEach(() => void (requests = []))
afterAll(() => server[Symbol.asyncDispose]())

async function* file(sizeBytes: number): AsyncGenerator<SinkChunk> {
  yield { file: 'large' }
  for (let at = 0; at < sizeBytes; at++) yield Uint8Array.of(at)
}

const puts = (): typeof requests => requests.filter(({ method }) => method === 'PUT')

test('parts and empty objects carry the MD5 of their bytes', async () => {
  using _limits = withLimits({ partBytes: 4 })
  await stageObjects(bucket, '', file(6), 'writer')
  await bucket.putEmpty('_SUCCESS', 'writer')
  expect(puts()).toHaveLength(3)
  for (const { body, digest } of puts()) expect(digest).toBe(hash('md5', body, 'base64'))
})

test('the part size stays the same after a thousand parts', async () => {
  using _limits = withLimits({ partBytes: 2 })
  const sizes: number[] = []
  const counting = bucket.withSignal({})
  counting.uploadPart = async (_upload, number, body) => String((sizes[number - 1] = body.length))
  await stageObjects(counting, '', file(2_101), 'writer')
  expect(sizes).toEqual([...Array.from({ length: 1_050 }, () => 2), 1])
})

test('an object of known size gets parts that are large enough', async () => {
  using _limits = withLimits({ partBytes: 2, partsMax: 3 })
  await stageObjects(bucket, '', file(13), 'writer', 13)
  expect(
    puts()
      .map(({ body }) => body.length)
      .toSorted((a, b) => a - b),
  ).toEqual([3, 5, 5])
})

test('an object of unknown size may fill all parts, and one more byte aborts its upload', async () => {
  using _limits = withLimits({ partBytes: 2, partsMax: 3 })
  expect(await stageObjects(bucket, '', file(6), 'writer')).toMatchObject([{ tags: { length: 3 } }])
  await expect(stageObjects(bucket, '', file(7), 'writer')).rejects.toThrow(/exceeds 6 B.*more partitions/)
  expect(requests.at(-1)?.method).toBe('DELETE')
})
