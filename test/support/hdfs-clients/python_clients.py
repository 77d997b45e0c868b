"""Uses a mesh through fsspec, pandas and PyPI's hdfs. Arguments: port, token, a new directory."""

import random
import sys
import unittest

import fsspec
import hdfs
import pandas

PORT, TOKEN, ROOT = sys.argv[1:]
OPTIONS = {"token": TOKEN}
NAMES = ["a b", "a+b", "100%", "ü€😀", "k=v;w&x", "CREATE", "back\\slash"]


class Clients(unittest.TestCase):
    def test_pandas(self):
        frame = pandas.DataFrame({"n": range(1000), "text": ['a,"b"\nü'] * 1000})
        url = f"webhdfs://127.0.0.1:{PORT}{ROOT}/frame"
        frame.to_csv(f"{url}.csv", index=False, storage_options=OPTIONS)
        self.assertTrue(pandas.read_csv(f"{url}.csv", storage_options=OPTIONS).equals(frame))
        frame.to_parquet(f"{url}.parquet", storage_options=OPTIONS)
        self.assertTrue(pandas.read_parquet(f"{url}.parquet", storage_options=OPTIONS).equals(frame))

    def test_fsspec(self):
        fs = fsspec.filesystem("webhdfs", host="127.0.0.1", port=int(PORT), **OPTIONS)
        root = f"{ROOT}/fsspec"
        for name in NAMES:
            fs.pipe_file(f"{root}/{name}", name.encode())
            self.assertEqual(fs.cat_file(f"{root}/{name}"), name.encode())
        self.assertEqual(fs.ls(root), sorted(f"{root}/{name}" for name in NAMES))
        data = random.Random(1).randbytes(3_000_000)
        with fs.open(f"{root}/large", "wb", block_size=2**20) as file:
            for at in range(0, len(data), 100_000):
                file.write(data[at : at + 100_000])
        fs.mv(f"{root}/large", f"{root}/moved")
        self.assertTrue(fs.cat_file(f"{root}/moved") == data)
        self.assertEqual(fs.cat_file(f"{root}/moved", 2_000_000, 2_000_010), data[2_000_000:2_000_010])
        self.assertEqual(fs.ukey(f"{root}/moved")["length"], 28)
        fs.rm(root, recursive=True)
        self.assertRaises(FileNotFoundError, fs.info, root)

    def test_hdfs(self):
        client = hdfs.TokenClient(f"http://127.0.0.1:{PORT}", TOKEN, root=f"{ROOT}/hdfs")
        for name in NAMES:
            client.write(name, b"one,")
            client.write(name, iter([b"t", b"wo"]), append=True)
            with client.read(name) as reader:
                self.assertEqual(reader.read(), b"one,two")
        self.assertEqual(sorted(client.list("")), sorted(NAMES))
        self.assertEqual(client.content("")["length"], 7 * len(NAMES))
        self.assertRaisesRegex(hdfs.HdfsError, "already exists", client.write, NAMES[0], b"")
        self.assertIsNone(client.status("nothing", strict=False))
        client.upload("script.py", __file__)
        client.upload("script.py", __file__, overwrite=True)
        self.assertTrue(client.delete("script.py", skip_trash=False))
        self.assertFalse(client.delete("script.py"))


unittest.main(argv=["clients"])
