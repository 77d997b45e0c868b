import { z } from 'zod'
import { documented } from '../../../base/documented-schema.ts'
import { JOBS } from '../../config.ts'
import { count, NAME_MAX } from './fields.ts'

const jobBatch = documented({
  /** The name of the stream's checkpoint. */
  checkpoint: z.string().max(NAME_MAX),
  /** The `id` of that checkpoint. */
  id: z.string().max(NAME_MAX),
  /** The `txnVersion` of the batch. */
  number: count,
})
export type JobBatch = z.infer<typeof jobBatch>

/** What a job works on, so that the web UI can find it. Clients up to 0.6.0 omit these fields, and so do the records that those releases stored. */
export const jobSubject = documented({
  /** The path that it saves to, and up to eight in all with those that it reads. Many files are listed by their directories. */
  paths: z.array(z.string().max(JOBS.pathChars)).max(JOBS.pathsMax).exactOptional(),
  /** Set if it belongs to a batch of a stream. */
  batch: jobBatch.exactOptional(),
})
export type JobSubject = z.infer<typeof jobSubject>
