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

// Anyone may own these names in the registry, so each dependency names a file. Declaring them as bundled leaves it to the project
// to install those that it needs. Otherwise `npm ci` would require the files of all platforms.
const optionalDependencies = Object.fromEntries(
  platforms.map((name) => [`@seedlog/${name}`, `file:seedlog-npm-${version}-${name}.tgz`]),
);
const sources = manifest.files.map((file) => path.join(__dirname, file));
stage("library", sources, {
  ...manifest,
  version,
  optionalDependencies,
  bundleDependencies: Object.keys(optionalDependencies),
});

// Without the fields os and cpu, a project can have the binaries of all its developers as devDependencies.
stage("binary", [binary, path.join(__dirname, "../../THIRD_PARTY_NOTICES")], {
  name: `@seedlog/${platform}`,
  version,
  description: `The Seedlog binary for ${platform}`,
  license: manifest.license,
  private: true,
  preferUnplugged: true,
});
