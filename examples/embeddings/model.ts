import { homedir } from 'node:os'
import { join } from 'node:path'
import { pipeline, type FeatureExtractionPipeline } from '@huggingface/transformers'

/** Each machine downloads the model from Hugging Face once. */
export async function loadModel(): Promise<FeatureExtractionPipeline> {
  return await pipeline('feature-extraction', 'Xenova/all-MiniLM-L6-v2', {
    cache_dir: join(homedir(), '.cache', 'shoal-embeddings'),
    dtype: 'q8',
    // A mesh runs one task for each core already.
    session_options: { intraOpNumThreads: 1 },
  })
}

/** @returns a vector of length 1 for each text */
export async function embed(model: FeatureExtractionPipeline, texts: string[]): Promise<number[][]> {
  return (await model(texts, { pooling: 'mean', normalize: true })).tolist()
}
