#!/bin/sh
# Sourced by install-dependencies.sh, in the release's folder.
set -eu

# composer_lock_to_mirror URL: Composer downloads from the URLs in its lock file, so this replaces those of Packagist's
# packages with the mirror's URLs for the same commits. `composer update mirrors` keeps the URL of an archive.
composer_lock_to_mirror() {
    [ -e composer.lock ] || return 0
    php -- "$1" <<'END'
<?php
use Composer\{Factory, IO\NullIO, Package\BasePackage, Repository\RepositoryFactory, Semver\Constraint\MatchAllConstraint};

require "/usr/share/php/Composer/autoload.php";

// A private package must not be replaced by a public one of the same name.
$hasOwnRepositories = !empty(json_decode(file_get_contents("composer.json"))->repositories);
$lock = json_decode(file_get_contents("composer.lock"));
$locked = [];
foreach ($lock->packages ?? [] as $package)
    if (isset($package->dist) && (!$hasOwnRepositories || str_contains($package->{"notification-url"} ?? "", "//packagist.org/")))
        $locked[strtolower($package->name)] = $package;
if (!$locked) exit;

// This also reads the logins from auth.json and COMPOSER_AUTH.
$composer = Factory::create(new NullIO(), null, true, true);
$mirror = RepositoryFactory::createRepo(new NullIO(), $composer->getConfig(), ["type" => "composer", "url" => $argv[1]], $composer->getRepositoryManager());
try {
    $offers = $mirror->loadPackages(array_map(fn () => new MatchAllConstraint(), $locked), BasePackage::$stabilities, [])["packages"];
} catch (Exception $error) {
    fwrite(STDERR, "Cannot read the group's `packageIndex`: {$error->getMessage()}\n");
    exit(1);
}
foreach ($offers as $offer) {
    $package = $locked[$offer->getName()] ?? null;
    if ($package?->version !== $offer->getPrettyVersion() || !$offer->getDistUrl()) continue;
    $isSameCommit = ($package->dist->reference ?? $offer->getDistReference()) === $offer->getDistReference();
    if ($isSameCommit) [$package->dist->type, $package->dist->url] = [$offer->getDistType(), $offer->getDistUrl()];
    // These are templates, so they also fit a branch that has moved on.
    if ($offer->getDistMirrors()) $package->dist->mirrors = $offer->getDistMirrors();
    if ($isSameCommit || $offer->getDistMirrors()) unset($locked[$offer->getName()]);
}
foreach ($locked as $package)
    echo "ha-cluster warning: `packageIndex` lacks the locked $package->name $package->version, so it is downloaded from the URL in composer.lock.\n";
file_put_contents("composer.lock", json_encode($lock, JSON_PRETTY_PRINT | JSON_UNESCAPED_SLASHES | JSON_UNESCAPED_UNICODE) . "\n");
END
}
