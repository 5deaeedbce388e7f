# Lists the names in a folder of backups. If it belongs to a tree with the folders v1/Backup-* and v2, it lists all of those.
folder=$(cd -P -- "$1" && pwd) || exit 2
ls -1 -- "$folder"
case $folder in
  */v1/Backup-*) root=${folder%/v1/Backup-*} ;;
  */v2) root=${folder%/v2} ;;
  *) exit 0 ;;
esac
for each in "$root"/v1/Backup-* "$root"/v2; do
  if [ -d "$each" ]; then ls -1 -- "$each"; fi
done
