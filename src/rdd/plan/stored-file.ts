import type { z } from 'zod'
import type * as schema from './schema/fragment-schema.ts'

export type StoredBlock = z.infer<typeof schema.storedBlock>
export type StoredFile = z.infer<typeof schema.storedFile>
export type FileRange = z.infer<typeof schema.fileRange>
