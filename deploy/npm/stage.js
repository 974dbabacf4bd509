// usage: node stage.js DIRECTORY VERSION OS-ARCH BINARY
// Lays out the library and one platform's binary as two packages, which deploy/build-packages then packs.
const fs = require("node:fs");
const path = require("node:path");
const manifest = require("./package.json");

const platforms = ["linux", "darwin", "windows"].flatMap((os) => [`${os}-amd64`, `${os}-arm64`]);
const [directory, version, platform, binary] = process.argv.slice(2);

/** @type {(name: string, files: string[], contents: object) => void} */
function stage(name, files, contents) {
  for (const file of [...files, path.join(__dirname, "../../LICENSE")]) {
    fs.cpSync(file, path.join(directory, name, path.basename(file)));
  }
  fs.writeFileSync(path.join(directory, name, "package.json"), `${JSON.stringify(contents, null, 2)}\n`);
}

// The binaries are optional peers that only peerDependenciesMeta names. For optionalDependencies and peerDependencies,
// npm asks the registry, where anyone may own these names. With "file:" versions, `npm ci` needs every platform's file.
const names = platforms.map((name) => `@seedlog/${name}`);
const sources = manifest.files.map((file) => path.join(__dirname, file));
stage("library", sources, {
  ...manifest,
  version,
  peerDependenciesMeta: Object.fromEntries(names.map((name) => [name, { optional: true }])),
});

// Without the fields os and cpu, a project can have the binaries of all its developers as devDependencies.
stage("binary", [binary], {
  name: `@seedlog/${platform}`,
  version,
  description: `The Seedlog binary for ${platform}`,
  license: manifest.license,
  private: true,
  preferUnplugged: true,
});
