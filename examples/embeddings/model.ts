import { pipeline, type FeatureExtractionPipeline } from '@huggingface/transformers'

export interface Sentence {
  id: number
  text: string
}

/** Reads the model from `models/`. Only the program downloads it, so peers need no internet. */
export async function loadModel({ download = false } = {}): Promise<FeatureExtractionPipeline> {
  return await pipeline('feature-extraction', 'Xenova/all-MiniLM-L6-v2', {
    cache_dir: 'models',
    local_files_only: !download,
    dtype: 'q8',
    // A mesh runs one task for each core already.
    session_options: { intraOpNumThreads: 1 },
  })
}

export async function embed(
  model: FeatureExtractionPipeline,
  rows: Sentence[],
): Promise<(Sentence & { vector: number[] })[]> {
  const texts = rows.map(({ text }) => text)
  const vectors: number[][] = (await model(texts, { pooling: 'mean', normalize: true })).tolist()
  return rows.map((row, i) => ({ ...row, vector: vectors[i] }))
}
